import { action, type Check, fine } from "@/src/model/problem.ts";
import type { View } from "@/src/model/view.ts";
import type { Channel } from "../channel.model.ts";

export const subjectOf = ({ Spec }: Channel): string => `channel ${Spec.Name}`;

export function* problems(view: View): Iterable<Check> {
  for (const channel of view.all("channel")) {
    const { Spec, Failure, SentAt } = channel;
    if (Failure) {
      yield {
        Kind: "channel-fails",
        Severity: "warning",
        Title: "Notifications are not delivered",
        Subject: subjectOf(channel),
        Sentence: Failure.Reason,
        WayOut: `add it anew with correct settings, or try again: fleet notify test ${Spec.Name}`,
        Actions: [action("Notifications", "#/notifications")],
      };
    } else if (SentAt) yield fine(subjectOf(channel), "its last message was delivered");
  }
}
