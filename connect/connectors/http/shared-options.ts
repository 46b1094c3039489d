// Options of the Java HTTP and Elasticsearch connectors that Ottla's connectors all treat the same way.
import { ignored, unsupported } from "../../options.ts";

export const retryOption = ignored(
  "Transient failures are retried until they succeed, with a backoff of up to 30 seconds.",
);

export const proxyOption = unsupported(
  "Proxies are not configured per connector. Start the worker with NODE_USE_ENV_PROXY=1.",
  "",
);

export const keyStoreOption = unsupported(
  "Java key stores are not supported. Start the worker with NODE_EXTRA_CA_CERTS to trust a CA.",
  "",
);
