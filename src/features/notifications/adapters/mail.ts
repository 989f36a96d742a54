import MimeNode from "nodemailer/lib/mime-node";
import SMTPConnection from "nodemailer/lib/smtp-connection";
import { abortable } from "../../../base/abortable.ts";
import { recipientsOf } from "../core/check_spec.ts";
import type { Message, Refusal } from "../core/message.ts";
import type { ChannelSpec } from "../model/channel.ts";

/** By nodemailer's error code. */
const REFUSED: Readonly<Record<string, string>> = {
  EAUTH: "the user name or the password",
  EENVELOPE: "the sender or the recipients",
  ETLS: "STARTTLS, and a password is never sent without it",
};

/** @throws if the connection fails */
export async function sendMail(
  spec: ChannelSpec,
  { title, text }: Message,
  signal: AbortSignal,
): Promise<Refusal | undefined> {
  const { protocol, hostname, port } = new URL(spec.URL!);
  const secure = protocol === "smtps:" || port === "465";
  const envelope = { from: spec.From!, to: recipientsOf(spec) };
  const mail = new MimeNode("text/plain; charset=utf-8").setContent(text)
    .setHeader({ ...envelope, subject: title, "auto-submitted": "auto-generated" });
  const connection = new SMTPConnection({
    host: hostname.replace(/^\[|\]$/g, ""),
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
    const { code = "", responseCode } = error as { code?: string; responseCode?: number };
    if (!responseCode) throw error;
    return { reason: `the server refuses ${REFUSED[code] ?? "the mail"} (SMTP ${responseCode})` };
  } finally {
    connection.close();
  }
}
