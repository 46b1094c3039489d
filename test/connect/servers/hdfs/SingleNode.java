import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.protocol.HdfsConstants.SafeModeAction;
import org.apache.hadoop.hdfs.server.datanode.DataNode;
import org.apache.hadoop.hdfs.server.namenode.NameNode;
import org.apache.hadoop.metrics2.lib.DefaultMetricsSystem;

/**
 * A name node and a data node in one process, on loopback.
 *
 * <p>Arguments: a folder, the RPC port and the WebHDFS port. Prints "ready" once files can be written. The lines
 * SAFEMODE_ENTER and SAFEMODE_LEAVE on standard input switch safe mode and are echoed; the end of the input ends it.
 */
public class SingleNode {
  public static void main(String[] args) throws Exception {
    Configuration config = new HdfsConfiguration();
    config.set("hadoop.tmp.dir", args[0]);
    config.set("fs.defaultFS", "hdfs://127.0.0.1:" + args[1]);
    config.set("dfs.replication", "1");
    config.set("dfs.namenode.http-address", "127.0.0.1:" + args[2]);
    config.set("dfs.datanode.address", "127.0.0.1:0");
    config.set("dfs.datanode.http.address", "127.0.0.1:0");
    config.set("dfs.datanode.ipc.address", "127.0.0.1:0");
    config.set("dfs.datanode.hostname", "127.0.0.1");
    config.set("dfs.datanode.http.internal-proxy.port", "0");
    NameNode.format(config);
    DefaultMetricsSystem.setMiniClusterMode(true);
    NameNode nameNode = NameNode.createNameNode(new String[0], config);
    DataNode dataNode = DataNode.createDataNode(new String[0], config);
    while (!dataNode.isDatanodeFullyStarted(true) || nameNode.isInSafeMode()) Thread.sleep(50);
    System.out.println("ready");
    java.util.Scanner input = new java.util.Scanner(System.in);
    while (input.hasNextLine()) {
      String action = input.nextLine();
      nameNode.getRpcServer().setSafeMode(SafeModeAction.valueOf(action), false);
      System.out.println(action);
    }
    Runtime.getRuntime().halt(0);
  }
}
