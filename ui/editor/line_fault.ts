export interface LineFault {
  readonly line: number;
  readonly sentence: string;
}

/** Reads the place from a message about the compose file, if it has one. */
export function lineFault(message: string): LineFault | undefined {
  const [, line, sentence = ""] = /^compose\.yaml:(\d+)(?::\d+)?: (.*)/s.exec(message) ?? [];
  return line === undefined ? undefined : { line: Number(line), sentence };
}
