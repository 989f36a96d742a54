/** Whether the command of `exec` or `run` gets a terminal. */
export function wantsTerminal(
  { stdin, stdout }: Readonly<Record<"stdin" | "stdout", { readonly isTTY: boolean }>>,
  { detach, tty, noTty = !stdout.isTTY }: {
    readonly detach?: boolean;
    readonly tty?: boolean;
    readonly noTty?: boolean;
  },
): boolean {
  return !detach && !noTty && tty !== false && stdin.isTTY;
}
