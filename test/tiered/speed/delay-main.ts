// test: a TCP relay that holds each HTTP request for a while. Arguments: the server's port, and the delay in
// ms. It sends its own port to its parent.
import { type AddressInfo, connect, createServer } from "node:net";

const [serverPort, delayMs] = process.argv.slice(2).map(Number) as [number, number];
const readBytes = 2 ** 20;

const server = createServer({ noDelay: true }, (near) => {
  // Responses pass through one large buffer, which costs a fraction of what `pipe` does.
  const callback = (bytes: number, buffer: Uint8Array): boolean => {
    near.write(buffer.subarray(0, bytes), () => far.resume());
    return near.writableLength === 0;
  };
  const onread = { buffer: Buffer.allocUnsafe(readBytes), callback };
  const far = connect({ port: serverPort, host: "127.0.0.1", noDelay: true, onread });
  const forward = (chunk: Buffer): void => {
    if (far.write(chunk)) near.resume();
    else near.pause();
  };
  near.on("data", (chunk: Buffer) => {
    // The SDK does not pipeline, so a request always starts a chunk.
    if (!/^(GET|PUT|POST|HEAD|DELETE) \//.test(chunk.toString("latin1", 0, 8))) return forward(chunk);
    near.pause();
    setTimeout(forward, delayMs, chunk);
  });
  far.on("drain", () => near.resume());
  far.on("end", () => near.end());
  far.on("error", () => near.destroy());
  near.on("error", () => {});
  near.on("close", () => far.destroy());
});
server.listen(0, "127.0.0.1", () => process.send!({ port: (server.address() as AddressInfo).port }));
process.on("disconnect", () => process.exit());
