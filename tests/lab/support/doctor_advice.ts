import assert from "node:assert/strict";
import type { Finding } from "@/cli/doctor/findings.ts";
import { until } from "../../support/until.ts";
import type { FleetLab } from "./fleet_lab.ts";

/** Waits until `fleet doctor` exits with `code` and has findings that match, and returns them. */
export async function doctorSays(
  lab: FleetLab,
  host: string,
  code: 0 | 1,
  sentence: RegExp,
): Promise<Finding[]> {
  let last = "";
  let found: Finding[] = [];
  await until(`doctor says ${sentence}`, async () => {
    const output = await lab.try(host, "doctor", "--format", "json");
    const all = JSON.parse(output.stdout || "[]") as Finding[];
    last = all.map(({ level, subject, text }) => `${level} ${subject}: ${text}`).join("\n");
    found = all.filter(({ subject, text }) => sentence.test(`${subject}: ${text}`));
    return output.code === code && found.length > 0;
  }).catch((error) => assert.fail(`${error}\n${last}`));
  return found;
}

/** Runs the command with which each finding's advice begins: on the named host, or else on h1. */
export async function followAdvice(lab: FleetLab, findings: readonly Finding[]): Promise<void> {
  for (const fix of new Set(findings.map(({ fix = "" }) => fix))) {
    const [, command = fix, host = "h1"] = /^(.*?) on (h\d+)/.exec(fix) ?? [];
    // Lab hosts have no systemd.
    if (command === "systemctl restart docker") {
      await lab.host(host).stop("dockerd");
      await lab.host(host).startEngine();
      continue;
    }
    const { code, stderr } = command.startsWith("fleet ")
      ? await lab.try(host, ...command.split(" ").slice(1))
      : await lab.host(host).exec(["sh", "-c", command]);
    assert.equal(code, 0, `${command}: ${stderr}`);
  }
}
