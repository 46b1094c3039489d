// Makes a client use the older transaction protocol, by hiding `transaction.version` from the
// brokers' feature list. This lets us measure both protocols with the same client and brokers.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { Socket, SocketEvents } from "../../../base/ports/network.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { FrameSplitter } from "../../../proto/kafka/frame-splitter.ts";
import { decodeResponse, encodeResponse } from "../../../proto/kafka/frames.ts";

const feature = "transaction.version";
/** Ottla's client tries this version first, and both systems know it. */
const version = 3;

export function olderProtocolEnv(): ClientEnv {
  const env = realClientEnv();
  const { network } = env;
  return {
    ...env,
    network: {
      listen: (options) => network.listen(options),
      loadTls: (spec) => network.loadTls(spec),
      connect: async (options) => withoutFeature(await network.connect(options)),
    },
  };
}

/** The client sends nothing else before it has the first response, which is that to ApiVersions. */
function withoutFeature(socket: Socket): Socket {
  const splitter = new FrameSplitter({ frameBytesMax: 2 ** 20, lend: false });
  let isFirst = true;
  const start = (events: SocketEvents): void =>
    socket.start({
      onDrain: () => events.onDrain(),
      onClose: (error) => events.onClose(error),
      onData(chunk) {
        if (!isFirst) return events.onData(chunk);
        const [frame] = splitter.push(chunk);
        if (frame === undefined) return;
        isFirst = false;
        events.onData(changed(frame));
      },
    });
  return {
    start,
    remote: socket.remote,
    write: (chunks, sent) => socket.write(chunks, sent),
    pendingBytes: () => socket.pendingBytes(),
    pause: () => socket.pause(),
    resume: () => socket.resume(),
    end: () => socket.end(),
    destroy: () => socket.destroy(),
  };
}

function changed(frame: Uint8Array): Uint8Array {
  const api = apis.ApiVersions;
  const { correlationId, body } = decodeResponse(api, version, frame);
  const finalizedFeatures = body.finalizedFeatures.filter(({ name }) => name !== feature);
  return encodeResponse({ api, version, correlationId, body: { ...body, finalizedFeatures } });
}
