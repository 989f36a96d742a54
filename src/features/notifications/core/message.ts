import { shortened } from "@/src/base/printable.ts";
import { DOCTOR, stepText } from "@/src/model/app_words.ts";
import { minuteText } from "@/src/model/meta.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import type { View } from "@/src/model/view.ts";
import type { News } from "../channel.model.ts";

/** With its title and last lines, a message stays below Discord's 2,000 characters. */
const MAX_BODY_CHARS = 1_550;
/** This leaves room for the advice. */
const MAX_TEXT_CHARS = 1_100;
const MAX_SENDER_CHARS = 64;

export interface Message {
  readonly title: string;
  readonly text: string;
  /** The name of the manager that sends it. */
  readonly sender: string;
  readonly news: readonly News[];
}

/** Why a message was not delivered. `reason` has no part of the channel's settings. */
export interface Refusal {
  readonly reason: string;
  /** The pause that the server has asked for. */
  readonly waitMs?: number;
  /** Some recipients have the message, so it is not sent again. */
  readonly isPartial?: true;
}

export function senderName(view: View, nodeId: string): string {
  const node = view.get("node", nodeId);
  return shortened(node ? nodeName(node) : nodeId, MAX_SENDER_CHARS);
}

export const isAlarm = ({ Type, Severity }: News): boolean =>
  Type === "problem" && Severity === "error";

const titleOf = ({ Type, Subject, Title, Headline }: News): string =>
  Headline ?? (Type === "over" ? `Over: ${Subject} (${Title})` : `${Subject}: ${Title}`);

/** Decides only whether the layout adds a line. */
const ENDS_WITH_COMMAND = /: (fleet|systemctl|journalctl) [^,;]+$/;

function adviceOf({ Type, WayOut, Next }: News): string {
  if (Next) return stepText(Next);
  return Type === "problem" ? `What helps: ${WayOut}` : WayOut;
}

const endingWithCommand = (advice: string): string =>
  ENDS_WITH_COMMAND.test(advice) ? advice : `${advice}\nTo check the result: ${DOCTOR}`;

/** One message for all of `news`, which must not be empty. An alert ends with its advice. */
export function messageFor(news: readonly News[], sender: string): Message {
  const last = news.at(-1)!;
  const signature = `fleet on ${sender}, ${minuteText(last.At)}`;
  if (news.length > 1) {
    const [title, body] = summary(news);
    return { title, text: `${body}\n\n${signature}`, sender, news };
  }
  const advice = adviceOf(last);
  const parts = last.Type === "problem"
    ? [`${shortened(last.Text, MAX_TEXT_CHARS)}\n(${signature})`, endingWithCommand(advice)]
    : [advice ? `${last.Text}\n${advice}` : last.Text, signature];
  return { title: titleOf(last), text: parts.join("\n\n"), sender, news };
}

/** Tells the last state of each cause, lasting causes first, and errors before warnings. */
function summary(news: readonly News[]): [title: string, body: string] {
  const latest = [...new Map(news.map((one) => [one.Key, one])).values()];
  const { problem = [], over = [], notice = [] } = Object.groupBy(latest, ({ Type }) => Type);
  const count = ({ length }: News[], state: string) =>
    length === 0 ? [] : [`${length} ${length === 1 ? "problem is" : "problems are"} ${state}`];
  const parts = [
    ...problem.toSorted((a, b) => +isAlarm(b) - +isAlarm(a)).map((one) =>
      `${titleOf(one)}\n${one.Text}\n${adviceOf(one)}`
    ),
    ...over.map(titleOf),
    ...notice.map((one) => `${titleOf(one)}\n${one.WayOut}`),
  ];
  let chars = 0;
  const shown = parts.map((part) => shortened(part, MAX_BODY_CHARS - 2))
    .filter((part) => (chars += part.length + 2) <= MAX_BODY_CHARS);
  const left = parts.length - shown.length;
  if (left > 0) shown.push(`And ${left} more. fleet doctor lists the open problems.`);
  const counts = [...count(problem, "new"), ...count(over, "over")];
  const title = [...counts, ...notice.map(({ Title }) => Title)].join(", ");
  // The causes of outages come first in the outbox.
  const headline = problem.find(({ Headline }) => Headline)?.Headline;
  return [headline ? `${headline} (${title})` : `fleet: ${title}`, shown.join("\n\n")];
}
