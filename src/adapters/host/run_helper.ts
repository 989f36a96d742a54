/**
 * Runs a program such as a credential helper. Returns its standard output, or undefined when it
 * failed. After `timeoutMs`, the program is killed and counts as failed; by default it has no limit.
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
    // Do not wait for the output after the limit: the program's children can keep it open.
    const output = await Promise.race([child.output(), late]);
    if (!output) child.kill("SIGKILL");
    return output?.success ? new TextDecoder().decode(output.stdout) : undefined;
  } catch {
    return undefined;
  } finally {
    clearTimeout(timer);
  }
}
