/** The result of one run of `wrk --latency`. */
export interface Measured {
  /** Requests per second. */
  readonly rate: number;
  /** 99th percentile of the response times, in ms. */
  readonly p99: number;
}

/**
 * Parses the output of `wrk --latency`.
 * @throws Error if the output contains no result; the message includes the whole output
 */
export function parseWrk(stdout: string, stderr: string): Measured {
  const rate = /Requests\/sec:\s+([\d.]+)/.exec(stdout)?.[1];
  const [, p99, unit] = /99%\s+([\d.]+)(us|ms|s)/.exec(stdout) ?? [];
  if (!rate || !p99) throw new Error(`wrk: ${stdout}${stderr}`);
  return { rate: Number(rate), p99: Number(p99) * ({ us: 0.001, ms: 1, s: 1000 }[unit!] ?? 1) };
}
