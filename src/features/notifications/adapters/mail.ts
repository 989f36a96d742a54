import MimeNode from "nodemailer/lib/mime-node";
import SMTPConnection from "nodemailer/lib/smtp-connection";
import type { ConnectionOptions } from "node:tls";
import { installedTrust } from "@/src/adapters/outgoing/self_signed.ts";
import { abortable } from "@/src/base/abortable.ts";
import { messageOf } from "@/src/base/errors.ts";
import { recipientsOf } from "../core/methods.ts";
import type { Message, Refusal } from "../core/message.ts";
import type { ChannelSpec } from "../channel.model.ts";

/** By nodemailer's error code. */
const REFUSED: Readonly<Record<string, string>> = {
  EAUTH: "the user name or the password",
  EENVELOPE: "the sender or the recipients",
  ETLS: "STARTTLS, and a password is never sent without it",
};

/** Microsoft 365's status codes for an account that may not send with a password. */
const PASSWORDS_OFF = /^5\d\d[ -]5\.7\.(139|30)\b/;

interface SmtpFailure {
  readonly code?: string;
  readonly responseCode?: number;
  readonly response?: string;
}

/** The server's own words stay out, because they can repeat addresses. */
function reasonOf({ code = "", responseCode, response = "" }: SmtpFailure): string {
  if (PASSWORDS_OFF.test(response)) {
    return `Microsoft 365 refuses the password (SMTP ${responseCode}), and by default takes none for mail: have its administrator allow SMTP AUTH for this mailbox, or use another mail server`;
  }
  return `the server refuses ${REFUSED[code] ?? "the mail"} (SMTP ${responseCode})`;
}

/** The name in EHLO. Relays such as Google's refuse nodemailer's default, `[127.0.0.1]`. */
export function greetingName(machine: string, sender: string): string {
  const domain = URL.parse(`http://${sender.split("@")[1]}`)?.hostname ?? "";
  const isFull = (name: string) => /^(?!localhost\.)([a-z\d-]+\.)+[a-z][a-z\d-]*$/i.test(name);
  return [machine, domain].find(isFull) ?? machine;
}

/** @throws if the connection fails */
export async function sendMail(
  spec: ChannelSpec,
  message: Message,
  signal: AbortSignal,
): Promise<Refusal | undefined> {
  const host = new URL(spec.URL!).hostname.replace(/^\[|\]$/g, "").toLowerCase();
  try {
    return await deliver(spec, message, { host }, signal);
  } catch (error) {
    const tls = /certificate/i.test(messageOf(error)) && await installedTrust(host);
    if (!tls) throw error;
    return await deliver(spec, message, { host, tls }, signal);
  }
}

async function deliver(
  spec: ChannelSpec,
  { title, text }: Message,
  server: { readonly host: string; readonly tls?: ConnectionOptions },
  signal: AbortSignal,
): Promise<Refusal | undefined> {
  const { protocol, hostname, port } = new URL(spec.URL!);
  const secure = protocol === "smtps:" || port === "465";
  const envelope = { from: spec.From!, to: recipientsOf(spec) };
  const mail = new MimeNode("text/plain; charset=utf-8").setContent(text)
    .setHeader({ ...envelope, subject: title, "auto-submitted": "auto-generated" });
  const connection = new SMTPConnection({
    name: greetingName(Deno.hostname(), envelope.from),
    ...server,
    port: Number(port) || (secure ? 465 : 587),
    secure,
    requireTLS: Boolean(spec.User),
    // A relay on the same machine rarely has a certificate for this name.
    ignoreTLS: !spec.User && ["localhost", "127.0.0.1", "[::1]"].includes(hostname),
  });
  const step = <T>(run: (done: (error?: Error | null, result?: T) => void) => void) =>
    abortable(
      new Promise<T | undefined>((resolve, reject) => {
        connection.on("error", reject);
        run((error, result) => error ? reject(error) : resolve(result));
      }),
      signal,
    );
  try {
    await step((done) => connection.connect(done));
    const login = { user: spec.User, pass: spec.Token };
    if (spec.User) await step((done) => connection.login(login, done));
    const sent = await step<{ rejected: string[] }>((done) =>
      connection.send(envelope, mail.createReadStream(), done)
    );
    connection.quit();
    if (!sent?.rejected.length) return undefined;
    return {
      reason: `the server refuses ${sent.rejected.length} of the recipients`,
      isPartial: true,
    };
  } catch (error) {
    const failure = error as SmtpFailure;
    if (!failure.responseCode) throw error;
    return { reason: reasonOf(failure) };
  } finally {
    connection.close();
  }
}
