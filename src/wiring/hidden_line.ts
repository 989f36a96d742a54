/** Ctrl-D, which ends the input. */
export const END_OF_INPUT = 0x04;
/** Ctrl-U, which erases the line. */
const KILL = 0x15;
const BACKSPACE = new Set([0x08, 0x7f]);

/**
 * Applies a keystroke to a line that is being typed without echo. The terminal is in raw mode, so
 * the program must handle editing keys such as backspace itself.
 */
export function typeKey(line: number[], key: number): void {
  if (key === KILL) line.length = 0;
  else if (BACKSPACE.has(key)) {
    // Remove a whole character: UTF-8 continuation bytes begin with the bits 10.
    while ((line.pop() ?? 0) >> 6 === 0b10);
  } else line.push(key);
}
