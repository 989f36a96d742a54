import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { BINARY, FleetLab } from "../lab/support/fleet_lab.ts";
import { median, printTable } from "./figures.ts";

const ROUNDS = 30;
/** Timeout for all rounds together. */
const TIMEOUT_MS = 280_000;

/** The measured commands. Docker's client and fleet run alternately against the same agent. */
const COMMANDS: readonly (readonly string[])[] = [
  [BINARY, "--version"],
  [BINARY, "--help"],
  [BINARY, "node", "ls"],
  ["docker", "node", "ls"],
  [BINARY, "service", "ls"],
  ["docker", "service", "ls"],
];

/**
 * A Python script that runs the commands in turn. For each run it prints wall time and processor
 * time in ms, and peak memory in KiB.
 */
const RUNNER = `
import json, os, sys, time
commands = json.loads(sys.argv[1])
null = os.open("/dev/null", os.O_RDWR)
runs = [[] for _ in commands]
for _ in range(int(sys.argv[2])):
    for command, seen in zip(commands, runs):
        at = time.perf_counter()
        files = [(os.POSIX_SPAWN_DUP2, null, 1)]
        child = os.posix_spawnp(command[0], command, os.environ, file_actions=files)
        _, status, used = os.wait4(child, 0)
        wall = time.perf_counter() - at
        if status != 0: sys.exit("%s failed" % command)
        seen.append([wall * 1000, (used.ru_utime + used.ru_stime) * 1000, used.ru_maxrss])
print(json.dumps(runs))
`;

/** Measures wall time, processor time and peak memory of short commands. */
export async function run(): Promise<void> {
  const lab = await FleetLab.up("bench", 1);
  try {
    await lab.form();
    const { code, stdout, stderr } = await capture(
      ["python3", "-c", RUNNER, JSON.stringify(COMMANDS), String(ROUNDS)],
      { env: lab.host("h1").env(), timeoutMs: TIMEOUT_MS },
    );
    if (code !== 0) throw new Error(`the measurement failed: ${stderr}`);
    const runs: number[][][] = JSON.parse(stdout);
    const rows = [["command", "median", "max", "processor time", "peak memory"]];
    for (const [i, [program, ...args]] of COMMANDS.entries()) {
      const column = (at: number) => runs[i]!.map((run) => run[at]!);
      rows.push([
        [program === BINARY ? "fleet" : program, ...args].join(" "),
        `${median(column(0)).toFixed(0)} ms`,
        `${Math.max(...column(0)).toFixed(0)} ms`,
        `${median(column(1)).toFixed(0)} ms`,
        `${(median(column(2)) / 1024).toFixed(0)} MiB`,
      ]);
    }
    printTable(rows);
  } finally {
    await lab.down();
  }
}
