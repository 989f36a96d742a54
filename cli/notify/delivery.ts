import { FleetError } from "@/src/base/errors.ts";
import type { ListedChannel } from "@/src/features/notifications/channel.model.ts";
import type { VerbContext } from "../verb.ts";
import { AGAIN, poll } from "../poll.ts";

const POLL_MS = 250;
const MAX_POLLS = 240;

/** Waits until the leader has tried the test message, prints the result, and returns an exit code. */
export function reportDelivery(
  { client, env, print, warn }: VerbContext,
  id: string,
): Promise<number> {
  return poll(env, { everyMs: POLL_MS }, async (polls) => {
    if (polls >= MAX_POLLS) {
      throw new FleetError(
        "timeout",
        "the leader has not sent the test message yet: fleet notify ls",
      );
    }
    const all = await client.get<ListedChannel[]>("/fleet/channels");
    const channel = all.find(({ ID }) => ID === id);
    if (!channel) throw new FleetError("not-found", "the channel was removed during its test");
    const { Name, Kind, State, Problem } = channel;
    if (State === "fails") {
      warn(`${Name}: ${Problem}; if a setting is wrong: fleet notify rm ${Name}, and add it again`);
      return 1;
    }
    if (State !== "testing") {
      print(`${Name}: the server has accepted ${Kind === "ping" ? "a ping" : "a test message"}`);
      return 0;
    }
    return AGAIN;
  });
}
