// entry: polls the given /readyz URLs. Exits with 0 once all nodes are ready, or with 1 after a minute.
const lookEveryMs = 500;
const requestTimeoutMs = 2_000;
const deadline = performance.now() + 60_000;

/** Returns null if the node is ready, or else the reason why it is not. */
async function whyNot(address) {
  try {
    const answer = await fetch(address, { signal: AbortSignal.timeout(requestTimeoutMs) });
    return answer.ok ? null : (await answer.text()).trim().replaceAll("\n", "; ");
  } catch (error) {
    return error.cause?.message ?? error.message;
  }
}

for (const address of process.argv.slice(2)) {
  for (;;) {
    const reason = await whyNot(address);
    if (reason === null) break;
    if (performance.now() > deadline) {
      console.error(`${address} is not ready after a minute: ${reason}`);
      process.exit(1);
    }
    await new Promise((resolve) => setTimeout(resolve, lookEveryMs));
  }
  console.log(`${address}: ready`);
}
