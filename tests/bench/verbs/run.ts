import { messageOf } from "@/src/base/errors.ts";
import { median } from "../figures.ts";
import { BenchLab, type Timing } from "./bench_lab.ts";
import { Dashboard } from "./dashboard.ts";
import { printReport, progressLine, type Result } from "./report.ts";
import { type Size, SIZES } from "./sample_app.ts";
import { type Case, chooseScenes, type Scene, type Screen, titleOf } from "./scene.ts";
import { SCENES } from "./scenes/all.ts";

/** How often a screen or a command that only reads is timed. */
const ROUNDS = Number(Deno.env.get("ROUNDS") ?? 3);

type Figures = Omit<Result, "title" | "size">;

interface Findings {
  readonly results: Result[];
  readonly failures: string[];
}

/**
 * Times every verb and screen. The arguments choose sizes, and scenes by their name or by a verb:
 * `verbs large "stack ls" backups`. The variable `FLEET` chooses another executable.
 */
export async function run(): Promise<void> {
  const words = Deno.args.slice(1);
  const sizes = SIZES.filter(({ name }) => words.includes(name));
  const scenes = chooseScenes(SCENES, words.filter((word) => !sizes.some((s) => s.name === word)));
  const findings: Findings = { results: [], failures: [] };
  for (const size of sizes.length > 0 ? sizes : SIZES) {
    await using lab = await BenchLab.start(size);
    for (const scene of scenes) {
      if (size.name === "small" || !scene.smallOnly) await play(lab, scene, size, findings);
    }
  }
  printReport(findings.results);
  if (findings.failures.length > 0) throw new Error(findings.failures.join("\n\n"));
}

/** A failed step is noted, and the next step still runs: a round is too long to lose. */
async function play(lab: BenchLab, scene: Scene, size: Size, findings: Findings): Promise<void> {
  await using stack = new AsyncDisposableStack();
  let dashboard: Dashboard | undefined;
  for (const step of scene.steps) {
    try {
      if ("run" in step) {
        await lab.run(step.on ?? "h1", step.run);
        continue;
      }
      const figures = "route" in step
        ? await timeScreen(dashboard ??= stack.use(await Dashboard.open(lab)), step)
        : await timeCase(lab, step);
      const result = { title: titleOf(step), size: size.name, ...figures };
      findings.results.push(result);
      console.error(progressLine(result));
    } catch (error) {
      const failure = `failed in ${scene.name}, ${size.name}: ${messageOf(error)}`;
      findings.failures.push(failure);
      console.error(failure);
    }
  }
}

async function timeScreen(dashboard: Dashboard, screen: Screen): Promise<Figures> {
  const times: Timing[] = [];
  for (let round = 0; round < ROUNDS; round++) times.push(await dashboard.time(screen));
  return medianOf(times);
}

function medianOf(times: readonly Timing[]): Timing {
  return { ms: median(times.map(({ ms }) => ms)), cpuMs: median(times.map(({ cpuMs }) => cpuMs)) };
}

/** fleet and the plain tool take turns. */
async function timeCase(lab: BenchLab, step: Case): Promise<Figures> {
  const ours: Timing[] = [];
  const theirs: Timing[] = [];
  for (let round = 0; round < (step.reads ? ROUNDS : 1); round++) {
    ours.push(await lab.time(step.on ?? "h1", `$EXECUTABLE ${step.fleet}`, step));
    if (step.peer) theirs.push(await lab.time("peer", step.peer, step));
  }
  const own = medianOf(ours);
  if (!step.peer) return own;
  const tool = /^docker (compose|stack|service)|^\S+/.exec(step.peer)![0];
  return { ...own, peer: { tool, ms: medianOf(theirs).ms } };
}
