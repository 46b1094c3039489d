// adapter: the standard gRPC health service. All services of the node have the same status.
// docs/internals/dependencies.md explains why this is not a library.
import type {
  ServerUnaryCall,
  ServerWritableStream,
  sendUnaryData,
  UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { status } from "@grpc/grpc-js";
import { limits } from "../../base/limits.ts";

interface HealthRequest {
  service: string;
}

interface HealthResponse {
  status: "SERVING" | "NOT_SERVING" | "SERVICE_UNKNOWN";
}

type Watcher = ServerWritableStream<HealthRequest, HealthResponse>;

export class HealthService {
  readonly implementation: UntypedServiceImplementation;
  private readonly isServing: () => boolean;
  private readonly services: readonly string[];
  private readonly watchers = new Map<Watcher, HealthResponse["status"]>();

  /** `services` has the full names that clients can check; "" stands for the whole node. */
  constructor(options: { isServing: () => boolean; services: readonly string[] }) {
    this.isServing = options.isServing;
    this.services = ["", ...options.services];
    this.implementation = {
      check: (call: ServerUnaryCall<HealthRequest, HealthResponse>, respond: sendUnaryData<HealthResponse>) =>
        this.check(call, respond),
      watch: (call: Watcher) => this.watch(call),
    };
  }

  /** Sends the status to watchers if it has changed. */
  changed(): void {
    for (const watcher of this.watchers.keys()) this.notify(watcher);
  }

  private statusOf(service: string): HealthResponse["status"] {
    if (!this.services.includes(service)) return "SERVICE_UNKNOWN";
    return this.isServing() ? "SERVING" : "NOT_SERVING";
  }

  private check(
    call: ServerUnaryCall<HealthRequest, HealthResponse>,
    respond: sendUnaryData<HealthResponse>,
  ): void {
    const found = this.statusOf(call.request.service);
    if (found !== "SERVICE_UNKNOWN") respond(null, { status: found });
    else respond({ code: status.NOT_FOUND, details: `there is no service "${call.request.service}" here` });
  }

  private watch(call: Watcher): void {
    if (this.watchers.size >= limits.healthWatchersMax) {
      call.emit("error", {
        code: status.RESOURCE_EXHAUSTED,
        details: "this node has too many health watchers",
      });
      return;
    }
    call.on("cancelled", () => void this.watchers.delete(call));
    call.on("close", () => void this.watchers.delete(call));
    this.watchers.set(call, "SERVICE_UNKNOWN");
    const found = this.statusOf(call.request.service);
    if (found === "SERVICE_UNKNOWN") call.write({ status: found });
    else this.notify(call);
  }

  private notify(watcher: Watcher): void {
    const found = this.statusOf(watcher.request.service);
    if (this.watchers.get(watcher) === found) return;
    this.watchers.set(watcher, found);
    watcher.write({ status: found });
  }
}
