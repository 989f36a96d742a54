import { type Infer, int, list, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { metaFields } from "@/src/model/meta.ts";
import { CHANNEL_KINDS, type ChannelKind } from "./kinds.model.ts";

/** No answer of the API has more of this than `Name` and `Kind`. */
export const ChannelSpec = obj({
  Name: str,
  Kind: oneOf(CHANNEL_KINDS),
  URL: opt(str),
  User: opt(str),
  /** A token, a password or a signing secret. */
  Token: opt(str),
  From: opt(str),
  To: opt(str),
});
export type ChannelSpec = Infer<typeof ChannelSpec>;

/** `Key` stays the same while a cause lasts, even if its kind of problem changes. */
const causeFields = { Key: str, Kind: str, Severity: str, Subject: str, Title: str };
const Cause = obj({
  ...causeFields,
  /** The names of the apps that it has kept from their visitors. */
  Apps: opt(list(str)),
});
export type Cause = Infer<typeof Cause>;

/** The beginning or the end of a cause, or a notice. */
export const News = obj({
  ...causeFields,
  ID: str,
  At: str,
  Type: oneOf(["problem", "over", "test", "notice"]),
  Text: str,
  WayOut: str,
  /** What has happened to the apps, as the title of the message. */
  Headline: opt(str),
  /** The command that ends the message. */
  Next: opt(obj({ Aim: str, Command: str })),
});
export type News = Infer<typeof News>;

export const Channel = obj({
  ...metaFields,
  Spec: ChannelSpec,
  /** The causes whose beginning was put into the outbox, and whose end was not. */
  Open: list(Cause),
  /** Undelivered news, oldest first. */
  Outbox: list(News),
  /** The id of a test message that a person waits for. */
  Test: opt(str),
  SentAt: opt(str),
  /** When notices were last put into the outbox. */
  NoticedAt: opt(str),
  /** When the allowance of messages is full again. */
  RestedAt: opt(str),
  /** The failed attempts since the last delivery. Viewers see `Reason`. */
  Failure: opt(obj({ Reason: str, Count: int, RetryAt: str })),
});
export type Channel = Infer<typeof Channel>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    channel: Channel;
  }
}

/** A channel as the API shows it. */
export interface ListedChannel {
  readonly ID: string;
  readonly Name: string;
  readonly Kind: ChannelKind;
  /** `testing` lasts until the leader has tried the test message. */
  readonly State: "testing" | "works" | "fails";
  readonly Problem?: string;
  /** The last delivery. Regular pings are not recorded. */
  readonly SentAt?: string;
  /** The number of undelivered messages. */
  readonly Waiting: number;
}

export function listedChannel({ ID, Spec, Test, Failure, SentAt, Outbox }: Channel): ListedChannel {
  return {
    ID,
    Name: Spec.Name,
    Kind: Spec.Kind,
    State: Test ? "testing" : Failure ? "fails" : "works",
    ...(Failure ? { Problem: Failure.Reason } : {}),
    ...(SentAt && Spec.Kind !== "ping" ? { SentAt } : {}),
    Waiting: Outbox.length,
  };
}
