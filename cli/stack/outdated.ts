import { FleetError, kindOf, withCause } from "@/src/base/errors.ts";
import { printableLine } from "@/src/base/printable.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import { filtersText } from "@/src/client/query.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import {
  changeText,
  MAJOR_ADVICE,
  type ServiceUpdates,
  updateText,
} from "@/src/features/updates/newer_images/model/outdated.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { ago } from "../render/text.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { show } from "../show.ts";
import { AGAIN, poll } from "../poll.ts";

const POLL_MS = 500;
const MAX_POLLS = 600;

const SHAPE: ListShape = {
  headers: { Service: "SERVICE", Image: "IMAGE", Newer: "NEWER", Seen: "SEEN", How: "TO TAKE IT" },
  id: "Service",
};

export const verb = defineVerb({
  define: (command) =>
    command.argument("[stack...]", "Only these stacks (default all services)")
      .value("--format <string>", "table, 'table TEMPLATE', json, or a Go template")
      .flag("--refresh", "Ask the registries now, instead of showing the last daily check")
      .addHelpText("after", "\nThis command changes no service.")
      .examples("fleet stack outdated", "fleet stack outdated --refresh shop"),
  async run(context, stacks, flags) {
    const { env, print } = context;
    for (const stack of stacks) await checkStack(context, stack);
    const all = await checked(context, stacks, flags.refresh === true);
    const rows = all.flatMap((one) =>
      one.Updates.map((update) => ({
        ...{ ...update, Service: one.Service, Stack: one.Stack, Image: one.Image },
        ...{
          NewImage: update.Image,
          Newer: updateText(update),
          How: update.Change ? changeText(update.Change) : update.Command,
        },
        Seen: ago(update.SeenAt, env.now()),
      }))
    );
    if (rows.length > 0 || flags.format) show(env, renderList(SHAPE, rows, flags));
    warnOfUnchecked(context, all);
    if (flags.format) return;
    if (rows.some(({ Step }) => Step === "major")) print(MAJOR_ADVICE);
    const times = all.flatMap(({ CheckedAt, Problem, Pending }) =>
      Problem || Pending ? [] : CheckedAt ?? []
    ).sort();
    if (times.length === 0) return rows.length > 0 ? undefined : print("No image was checked.");
    const services = `${times.length} ${times.length === 1 ? "service" : "services"}`;
    const isWhole = all.every(({ Problem, Pending }) => !Problem && !Pending);
    print(
      `${rows.length === 0 && isWhole ? "Nothing is newer. " : ""}Checked ${services} ${
        ago(times[0], env.now()).toLowerCase()
      }${flags.refresh ? "" : "; --refresh checks again"}.`,
    );
  },
});

/** @throws FleetError not-found */
export async function checkStack({ client }: VerbContext, stack: string): Promise<void> {
  const filters = filtersText([], { label: [`${STACK_LABEL}=${stack}`] });
  if ((await client.get<ApiService[]>("/services", { query: { filters } })).length > 0) return;
  throw new FleetError("not-found", `the stack ${stack} has no services: see fleet stack ls`);
}

/** Waits for the images that have had no check yet, or with `refresh` for all. */
export async function checked(
  { client, env, warn }: VerbContext,
  Stacks: readonly string[],
  refresh: boolean,
  scope: { readonly OnlyDigests?: true } = {},
): Promise<ServiceUpdates[]> {
  const read = async () =>
    (await client.get<ServiceUpdates[]>("/fleet/outdated"))
      .filter(({ Stack }) => Stacks.length === 0 || Stacks.includes(Stack));
  const waits = (all: readonly ServiceUpdates[]) => all.some(({ Pending }) => Pending);
  let all = await read();
  if (!refresh && !waits(all)) return all;
  try {
    await client.post("/fleet/outdated/check", {
      body: refresh ? { Stacks, ...scope } : { OnlyNew: true },
    });
  } catch (error) {
    // A viewer, or a manager without a quorum, still gets the stored results.
    if (refresh || !["forbidden", "unavailable"].includes(kindOf(error))) throw error;
    return all;
  }
  return await poll(env, { everyMs: POLL_MS }, async (polls) => {
    if (polls >= MAX_POLLS) return all;
    all = await read();
    if (!waits(all)) return all;
    if (polls === 2) warn("Asking the registries…");
    return AGAIN;
  });
}

export function warnOfUnchecked({ warn }: VerbContext, all: readonly ServiceUpdates[]): void {
  for (const [note, some] of Map.groupBy(all, noteOf)) {
    if (note) warn(printableLine(`${some.map(({ Service }) => Service).join(", ")}: ${note}`));
  }
}

function noteOf({ Skipped, Problem, Pending, Unchecked }: ServiceUpdates): string | undefined {
  if (Skipped) return `not checked, because ${Skipped}`;
  return Pending ? "not checked yet" : Unchecked ? withCause("not checked", Problem) : Problem;
}
