const STILL_EVERY_MS = 30_000;

/**
 * Runs a step, and prints how long it took. Emulated machines are slow, so a message every 30 s
 * shows that the step is still running. If the step fails, the error message includes the step's
 * name, `what`.
 */
export async function waiting<T>(what: string, run: () => Promise<T>): Promise<T> {
  const began = performance.now();
  const seconds = () => `${((performance.now() - began) / 1000).toFixed(1)} s`;
  const timer = setInterval(() => console.log(`    still: ${what} (${seconds()})`), STILL_EVERY_MS);
  try {
    const result = await run();
    console.log(`    ${what}: ${seconds()}`);
    return result;
  } catch (error) {
    throw new Error(`${what}: failed after ${seconds()}`, { cause: error });
  } finally {
    clearInterval(timer);
  }
}
