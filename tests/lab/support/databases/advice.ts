/** A person who runs `fleet doctor`, and types the commands on its `->` lines. */
import { COMMANDS } from "@/cli/commands.ts";
import { isServedAfter } from "./settle.ts";
import { hostOf } from "./site.ts";
import { pick, type Turn } from "./step.ts";
import { lossOfAdvice } from "./announced.ts";

const COMMAND = /(?<=^|[ (])fleet (?!doctor)[^,;()]+/g;
/** With these commands, a person gives up a node that may still be writing. */
const GIVES_UP = /^fleet (node rm|stack failover|volume (use-copy|restore)) /;
/** These commands ask, and the person agrees. */
const ASKS = /^fleet (node (drain|rm)|stack (failover|rm)|volume (restore|rm|use-copy))(?= |$)/;
const MAX_ROUNDS = 30;

/** The commands of each `->` line. The commands of one line are alternatives. */
function advisedCommands(report: string): string[][] {
  return [...report.matchAll(/^ +-> (.*)$/gm)]
    .map(([, line]) => [...line!.matchAll(COMMAND)].map(([command]) => command.trim()))
    // The word "fleet" also begins plain sentences.
    .map((texts) => texts.filter((text) => Object.hasOwn(COMMANDS, text.split(" ")[1]!)))
    // No machine gets a new address here.
    .map((texts) => texts.filter((text) => !text.includes("NEW-ADDRESS")))
    // The steps set the copies of each volume, which an app's standby would refuse.
    .map((texts) => texts.filter((text) => !text.startsWith("fleet stack standby")))
    .filter((commands) => commands.length > 0);
}

/**
 * Types one command of each `->` line. Only the step `start-empty` starts a database empty, because
 * that step also brings the data back.
 */
export async function followDoctor(turn: Turn): Promise<void> {
  const { stdout: report } = await turn.site.try("fleet doctor --quiet");
  const typed = new Set<string>();
  for (const commands of advisedCommands(report)) {
    const ways = commands.filter((command) => !report.includes(`empty: ${command}`));
    const command = pick(turn.random, ways);
    if (command === undefined || typed.has(command)) continue;
    typed.add(command);
    for (const writers of turn.site.writers) {
      const losses = lossOfAdvice(report, command, writers);
      writers.losses.push(...losses);
      writers.mayOverlap ||= losses.length > 0;
    }
    await typeAdvice(turn, command);
  }
}

async function typeAdvice({ site, random }: Turn, command: string) {
  site.advised.add(command.split(" ").filter((word) => /^[a-z][a-z-]*$/.test(word)).join(" "));
  for (const writers of site.writers) writers.mayOverlap ||= GIVES_UP.test(command);
  const line = command.replace(ASKS, "$& --yes");
  if (!command.includes("NODE")) {
    const { code } = await site.try(line);
    const [, demoted] = code === 0 && /^fleet node demote (\S+)/.exec(command) || [];
    site.managers = site.managers.filter((host) => host !== demoted);
    return;
  }
  const workers = (await site.nodes().catch(() => []))
    .filter(({ Spec, Status }) => Spec.Role === "worker" && Status.State === "ready")
    .map(hostOf).filter((host) => !site.faults.has(host)).sort();
  if (workers.length > 0) await site.try(line.replace("NODE", pick(random, workers)));
}

/** Follows the doctor until the database acknowledges rows again, on a host without a fault. */
export async function followDoctorUntilServed(turn: Turn): Promise<void> {
  const { site, writers } = turn;
  const sinceMs = Date.now();
  for (let round = 0; round < MAX_ROUNDS; round++) {
    await site.until(
      `${turn.service} runs, or waits for a person`,
      async () => isServedAfter(site, writers, sinceMs) || await waitsLong(turn),
    );
    if (isServedAfter(site, writers, sinceMs)) return;
    await followDoctor(turn);
  }
  throw new Error(`the doctor's advice does not start ${turn.service}`);
}

/** The doctor reports a task only after it has waited this long. */
const REPORTED_MS = 5_000;

/** Whether a task of the database has waited so long that the doctor reports it. */
export async function waitsLong({ site, service }: Turn): Promise<boolean> {
  return (await site.lab.tasks(service, site.desk)).some(({ DesiredState, Status }) =>
    ["running", "ready"].includes(DesiredState) && Status.State === "pending" &&
    Date.now() - Date.parse(Status.Timestamp ?? "") > REPORTED_MS
  );
}
