// adapter: worker threads. Node's module is loaded at the first use.
import type { Thread, Threads } from "../ports/threads.ts";

/** About that of a main thread, so that what works here also works in a client. */
const stackSizeMb = 1.2;

export const realThreads: Threads = {
  start<Request, Response>(main: URL): Thread<Request, Response> {
    const { Worker } = process.getBuiltinModule("node:worker_threads");
    const execArgv = process.sourceMapsEnabled ? ["--enable-source-maps"] : [];
    const worker = new Worker(main, { execArgv, resourceLimits: { stackSizeMb } });
    let pending: PromiseWithResolvers<Response> | null = null;
    let failure: Error | null = null;
    const fail = (error: Error): void => {
      failure ??= error;
      pending?.reject(failure);
    };
    worker.on("message", (response: Response) => {
      pending?.resolve(response);
      pending = null;
    });
    worker.on("error", fail);
    worker.on("exit", (code) => fail(new Error(`the thread ended with code ${code}`)));
    worker.unref();
    return {
      call(request) {
        if (failure !== null) return Promise.reject(failure);
        worker.postMessage(request);
        pending = Promise.withResolvers();
        return pending.promise;
      },
      stop() {
        fail(new Error("the thread was stopped"));
        void worker.terminate();
      },
    };
  },
};
