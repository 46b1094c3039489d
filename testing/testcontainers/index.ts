// `import { OttlaContainer } from "ottla/testcontainers"`, clusters in containers, for tests that use
// the package testcontainers (a peer dependency). See docs/guide/testing.md.
export { OttlaContainer, StartedOttlaContainer } from "./ottla-container.ts";
