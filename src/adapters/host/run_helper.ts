import { outputOf } from "./child_output.ts";

/**
 * Runs a program such as a credential helper. Returns its standard output, or undefined when it
 * failed. After `timeoutMs`, the program is killed and treated as failed. There is no timeout by
 * default.
 */
export async function runHelper(
  command: string,
  args: readonly string[],
  stdin: string,
  { timeoutMs }: { readonly timeoutMs?: number } = {},
): Promise<string | undefined> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  try {
    const child = new Deno.Command(command, {
      args: [...args],
      stdin: "piped",
      stdout: "piped",
      stderr: "null",
    }).spawn();
    const writer = child.stdin.getWriter();
    await writer.write(new TextEncoder().encode(stdin));
    await writer.close();
    const late = new Promise<undefined>((resolve) => {
      if (timeoutMs !== undefined) timer = setTimeout(() => resolve(undefined), timeoutMs);
    });
    // Stop waiting at the timeout: the program's children can keep its output pipe open.
    const output = await Promise.race([outputOf(child), late]);
    if (!output) child.kill("SIGKILL");
    return output?.success ? new TextDecoder().decode(output.stdout) : undefined;
  } catch {
    return undefined;
  } finally {
    clearTimeout(timer);
  }
}
