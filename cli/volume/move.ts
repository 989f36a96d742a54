import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { segment } from "@/src/client/query.ts";
import { nodeReference } from "@/src/client/nodes.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { followJob } from "../jobs/follow.ts";
import { firstStopMs, movedText, moveJob } from "../jobs/data_jobs.ts";
import { tasksBefore, untilRunningAgain } from "../jobs/running_again.ts";

interface Begun {
  readonly ID: string;
  readonly To?: string;
  readonly With?: readonly string[];
  /** The project whose other data stays behind. */
  readonly Splits?: string;
  /** Says which of the target's own data the move sets aside. */
  readonly SetsAside?: string;
  readonly Warning?: string;
  readonly Kept?: { readonly Node: string; readonly ForMs: number };
}

const DAY_MS = 24 * 60 * 60_000;

export const verb = defineVerb({
  define: (command) =>
    command.argument("<volume>", "Name of the volume, or path of the folder").argument(
      "[node]",
      "Where the data goes",
    )
      .value("--from <node>", "The node with the data, if several nodes have data")
      .flag("-d, --detach", "Return at once; the move continues")
      .flag("--cancel", "Cancel a move; the data stays where it is")
      .addHelpText(
        "after",
        "\nCopies the data while tasks use it. Then the tasks stop, the last changes follow, and the tasks start on\n" +
          "the other node. The command returns when they run again. If it is interrupted, the move continues; the same\n" +
          "command shows it again. Nodes send each other the data over TCP port 7946.",
      )
      .examples(
        "fleet volume move db_data h2",
        "fleet volume move --from h1 db_data h2",
        "fleet volume move --cancel db_data",
      ),
  async run(context, [name = "", node], { from, detach, cancel }) {
    const path = `/fleet/volumes/${segment(name)}`;
    if (cancel) {
      await context.client.post(`${path}/cancel`);
      context.print(name);
      return;
    }
    if (node === undefined) throw new FleetError("invalid", `name the node that ${name} goes to`);
    const before = detach ? [] : await tasksBefore(context);
    const others = await moveTo(context, { name, to: node, from, detach });
    if (detach) return;
    // The person may have given another name of the data, such as a link.
    const volume = await context.client.get<Volume>(path).catch(() => undefined);
    const names = [volume?.ID ?? name, ...others];
    const move = { stoppedMs: volume?.LastMove && firstStopMs([volume.LastMove]) };
    return await untilRunningAgain(context, before, names, "the data has moved", move) ? 0 : 1;
  },
});

/**
 * Moves a volume, and waits for the move to finish unless `detach` is set.
 * @returns the names of the data that moves with it
 * @throws FleetError
 */
export async function moveTo(
  context: VerbContext,
  { name, to, from, detach, isForDrain }: {
    readonly name: string;
    /** The target node; by default, the cluster chooses one. */
    readonly to?: string | undefined;
    readonly from?: string | undefined;
    readonly detach?: boolean | undefined;
    /** The data's app keeps its home, and returns after the drain. */
    readonly isForDrain?: boolean;
  },
): Promise<readonly string[]> {
  const { client } = context;
  const { ID, To, With = [], Kept, Splits, SetsAside, Warning } = await client.post<Begun>(
    `/fleet/volumes/${segment(name)}/move`,
    {
      body: {
        ...(to === undefined ? {} : { To: await nodeReference(client, to) }),
        ...(from === undefined ? {} : { From: await nodeReference(client, from) }),
        ...(isForDrain && { ForDrain: true }),
      },
    },
  );
  if (With.length > 0) {
    context.warn(`${name} moves together with ${With.map(dataTitle).join(", ")}`);
  }
  if (SetsAside) context.warn(SetsAside);
  if (Warning) context.warn(Warning);
  if (Splits && to !== undefined) {
    const command = `fleet stack move ${shellWord(Splits)} ${shellWord(to)}`;
    context.warn(`The rest of ${Splits} stays where it is; to move all of it: ${command}`);
  }
  if (detach) {
    context.print(name);
    return With;
  }
  const result = await followJob(context, moveJob(context, [name], ID));
  context.print(movedText([name], to ?? To ?? "another node", result));
  if (!Kept) return With;
  context.warn(
    `${Kept.Node} keeps the old data aside for ${Kept.ForMs / DAY_MS} days; ` +
      `delete it sooner: fleet volume prune ${[name, ...With].map(shellWord).join(" ")}`,
  );
  return With;
}
