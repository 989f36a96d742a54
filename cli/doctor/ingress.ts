import { jsonText } from "@/src/base/printable.ts";
import { EXIT } from "../exit_codes.ts";
import { settledNodes } from "../node/settled.ts";
import type { VerbContext } from "../verb.ts";
import { spanText } from "@/src/model/ports/port_ranges.ts";
import type { Output } from "../render/table.ts";
import { show } from "../show.ts";

/** The response to `GET /fleet/doctor/ingress`. */
export interface Report {
  readonly Skipped: number;
  readonly Nodes: readonly {
    readonly ID: string;
    readonly Name: string;
    readonly Addr: string;
    readonly Mesh: string;
    readonly Problems: readonly string[];
  }[];
  readonly Results: readonly {
    readonly NodeID: string;
    readonly Service: string;
    readonly Protocol: string;
    readonly PublishedPort: number;
    readonly Count?: number;
    readonly State: "open" | "failed" | "idle" | "untried";
    /** True unless `State` is `failed`, so untested ports count as working. */
    readonly OK: boolean;
    readonly Reason: string;
    /** Set if `Reason` adds nothing to the table. */
    readonly Routine?: true;
  }[];
}

/**
 * Asks a manager to test the published ports of all nodes, and prints the results with the reason
 * of each failure. Returns the exit code.
 */
export async function doctorIngress(
  context: VerbContext,
  json: boolean,
): Promise<number> {
  const { client, env, print, warn } = context;
  await settledNodes(context);
  const report = await client.get<Report>("/fleet/doctor/ingress");
  const code = report.Results.some(({ OK }) => !OK) ? EXIT.failed : EXIT.ok;
  if (json) {
    print(jsonText(report, 2));
    return code;
  }
  if (report.Results.length === 0) print("No service publishes a port on every node.");
  else show(env, matrix(report));
  for (const line of reasons(report)) print(line);
  if (report.Skipped > 0) warn(`WARNING: ${report.Skipped} more were not tried`);
  return code;
}

const WORDS = { open: "ok", failed: "FAILED", idle: "-", untried: "not tried" } as const;

/** One row for each node, one column for each published port. */
export function matrix({ Nodes, Results }: Report): Output {
  const ports = [...new Set(Results.map(portText))];
  const rows = Nodes.map(({ ID, Name, Addr, Mesh }) => {
    const own = new Map(
      Results.filter(({ NodeID }) => NodeID === ID).map((result) => [portText(result), result]),
    );
    return [Name, Addr, Mesh, ...ports.map((port) => WORDS[own.get(port)?.State ?? "untried"])];
  });
  return { rows: [["NODE", "ADDRESS", "MESH", ...ports], ...rows] };
}

/** Lists the reasons behind the results, one per line, with failures first. */
export function reasons({ Nodes, Results }: Report): string[] {
  const names = new Map(Nodes.map(({ ID, Name }) => [ID, Name]));
  const text = (result: Report["Results"][number]) =>
    `${names.get(result.NodeID)} ${portText(result)}: ${result.Reason}`;
  return [
    ...Results.filter(({ State }) => State === "failed"),
    ...Results.filter(({ State, Reason, Routine }) =>
      State !== "failed" && Reason !== "" && !Routine
    ),
  ].map(text);
}

const portText = ({ PublishedPort, Count, Protocol, Service }: Report["Results"][number]) =>
  `${spanText(PublishedPort, Count)}/${Protocol} (${Service})`;
