/** The steps of a replacement in the calls of nodes before level 4. They set all old data aside. */
import { kindOf } from "../../../base/errors.ts";
import type { Node } from "../../../model/node.ts";
import type { AnswerOf, ArgsOf, NodeCall } from "../../../model/node_call.ts";
import { knowsCall } from "../../../model/node_call.ts";
import { BACKUP_CALLS } from "./backup_calls.ts";
import { DATA_CALLS } from "./data_calls.ts";
import type { PartResult, ReplaceRequest, ReplaceStep } from "./replacement.ts";

export type Ask = <C extends NodeCall>(call: C, args: ArgsOf<C>) => Promise<AnswerOf<C>>;

/** Such a node cannot tell which folders are inside others, so their spelling decides. */
export const namesForNode = (node: Node | undefined, names: readonly string[]): string[] =>
  names.filter((name) =>
    knowsCall(node, BACKUP_CALLS["data-replace"]) ||
    !names.some((outer) => name.startsWith(`${outer}/`))
  );

export async function stepOnOldNode(
  { ask, node, stack = "" }: { ask: Ask; node: Node | undefined; stack: string | undefined },
  step: ReplaceStep,
  { at, source, parts: all, access }: ReplaceRequest,
): Promise<PartResult[]> {
  const names = namesForNode(node, all.map(({ name }) => name));
  const parts = all.filter(({ name }) => names.includes(name));
  const hasLevel2 = knowsCall(node, BACKUP_CALLS["backup-unused"]);
  const isRestore = source === "repository" || source === "aside";
  const fetchPart = ({ name, version = "" }: typeof parts[number]) =>
    source === "aside"
      ? ask(BACKUP_CALLS["backup-aside"], { name, id: `${name}@${version}` })
      : ask(BACKUP_CALLS["backup-fetch"], { access: access!, name, snapshot: version });
  const results: PartResult[] = [];
  if (step === "stage" && isRestore) {
    for (const part of parts) {
      results.push({ name: part.name, bytes: await fetchPart(part), kept: "whole" });
    }
  } else if (step === "complete" && hasLevel2) {
    for (const name of names) await ask(BACKUP_CALLS["backup-unused"], { name });
  } else if (step === "replace" && source === "checkpoint") {
    // Only the making of a checkpoint reads `until`.
    const request = { stack, names, at: parts[0]!.version!, until: at };
    await ask(DATA_CALLS.checkpoint, { step: "restore", request });
  } else if (step === "replace") {
    const from = source === "copies" ? { store: source } : { store: "incoming" as const, at };
    for (const part of parts) {
      const adopt = () =>
        ask(DATA_CALLS["volume-adopt"], { name: part.name, labels: part.labels, ...from });
      await adopt().catch(async (error: unknown) => {
        if (!isRestore || kindOf(error) !== "not-found") throw error;
        // A person has pruned the fetched data.
        await fetchPart(part);
        await adopt();
      });
    }
    const needsFlush = isRestore || (source === "incoming" && !hasLevel2);
    for (const name of needsFlush ? names : []) await ask(DATA_CALLS["volume-flush"], { name });
  }
  return results;
}
