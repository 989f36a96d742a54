/**
 * Hides secrets in a container's output before fleet quotes it to viewers, logs and chats: known
 * secret values in the forms in which programs print them, and anything that looks like a password
 * in a connection string.
 */
import { HIDDEN, isSecretVariable } from "../access/hidden_values.ts";

/** Shorter values, such as `1` or `on`, are in every text. */
const MIN_CHARS = 4;
/** Long values are found piece by piece, so that a cut through one leaves little of it. */
const PIECE_CHARS = 32;
/** How much of the output is searched for passwords. */
const SEARCHED_CHARS = 4_096;
/** With more than this, the search would hold up the agent, so nothing is shown. */
const MAX_SECRET_CHARS = 600_000;
const SECRET_NAME = /pass|pwd|pw$|secret|token|keys?(_|$)|credential|auth(_|$)|salt|dsn|webhook/i;
/** A generated key, whatever its variable is called: a long word with letters and digits. */
const GENERATED = /^(?!\/)(?=.*\d)(?=.*[a-z])[\w+/=-]{16,}$/i;
const SECRET_FLAG = /^-[\w-]{0,64}(pass(word|wd)?|secret|token|key)$/i;
const BOOLEAN = /^(true|false)$/i;
/** Passwords in `scheme://user:…@host`, in `user:…@tcp(host)`, in `password=…` and in JSON. */
const PASSWORDS = [
  /:\/\/[^\s/:]{0,256}:(\S{1,256})@/dg,
  // A user name of this length is a token.
  /:\/\/([^\s/:@]{16,256})@/dg,
  /:(?!\/\/)([^\s:]{1,256})@(?:tcp|unix)\(/dg,
  /(?:password|passwd|\bpass|pwd|secret|token|api_?key) ?= ?["']?([^\s;&"']{1,256})/dgi,
  /(?:password|passwd|pwd|secret|token|api_?key)(?: ?=|["']:) ?["']([^"'\n]{1,256})["']/dgi,
];
/**
 * The last field of a line, as in `.pgpass` or `requirepass …`. Shorter ones are often plain words.
 */
const LAST_FIELD = /[\s:/]([^\s:/]{8,256})$/;

/**
 * The texts to hide, from a container's environment. These are the whole values of variables that
 * are marked as secret, have a name like `DB_PASSWORD` or look generated, and the passwords inside
 * other values. Hiding `postgres` or `/data` too would leave nothing of most errors.
 */
export const secretValues = (
  env: readonly string[],
  labels: Readonly<Record<string, string>> | undefined,
): string[] =>
  env.flatMap((variable) => {
    const equalsAt = variable.indexOf("=");
    const name = variable.slice(0, equalsAt);
    const value = variable.slice(equalsAt + 1);
    const isSecret = equalsAt > 0 && (SECRET_NAME.test(name) || isSecretVariable(labels, variable));
    const isWhole = (isSecret && !BOOLEAN.test(value)) || GENERATED.test(value);
    return isWhole ? [value] : passwordsIn(value);
  });

/** The texts to hide from a command, such as the word after `--requirepass`. */
export function secretWords(command: readonly string[]): string[] {
  const words = command.flatMap((word) => word.split(/[\s"']+|(?<=(?:^|\s)-[\w-]{1,64})=/));
  const isSecret = (word: string, index: number) =>
    GENERATED.test(word) || (SECRET_FLAG.test(words[index - 1] ?? "") && !/^[-/]/.test(word));
  return [...words.filter(isSecret), ...command.flatMap(passwordsIn)];
}

const passwordsIn = (text: string): string[] => matchesIn(text).map((found) => found[1]!);

const matchesIn = (text: string): RegExpExecArray[] =>
  PASSWORDS.flatMap((pattern) => [...text.matchAll(pattern)]);

/**
 * The forms in which a program may print a secret: each of its lines, the value of a `key=value`
 * line, a line's last field and any password in it. Each also comes as a URL or JSON would spell
 * it.
 */
function formsOf(secret: string): string[] {
  const lines = secret.split("\n").map((line) => line.trim());
  const settings = lines.flatMap((line) => /^[^=:]*[=:]\s*["']?([^"']+)/.exec(line)?.[1] ?? []);
  const fields = lines.flatMap((line) => LAST_FIELD.exec(line)?.[1] ?? []);
  const plain = new Set([...lines, ...settings, ...fields, ...passwordsIn(secret)]);
  return [...plain].flatMap(encodingsOf);
}

/** The text itself, and the ways in which a URL or JSON would spell it. */
function encodingsOf(text: string): string[] {
  const forms = [text];
  if (text.includes("%")) forms.push(decoded(text));
  if (/[^\w.-]/.test(text)) forms.push(...new Set(urlFormsOf(text)));
  if (/["\\&<>\t]/.test(text)) forms.push(...new Set(jsonFormsOf(text)));
  return forms;
}

/** Decodes the ASCII characters of a password that was written for a URL. */
const decoded = (text: string): string => text.replace(/%[2-7][\da-f]/gi, decodeURIComponent);

/** Go also escapes the characters of HTML. */
function jsonFormsOf(text: string): string[] {
  const usual = JSON.stringify(text).slice(1, -1);
  return [usual, usual.replace(/[&<>]/g, (c) => `\\u00${c.charCodeAt(0).toString(16)}`)];
}

/** Python, Go and PHP encode more characters than JavaScript, and may write a space as `+`. */
function urlFormsOf(text: string): string[] {
  const usual = encodeURIComponent(text.toWellFormed());
  const strict = usual.replace(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`);
  return [usual, strict, strict.replaceAll("%20", "+")];
}

/**
 * Cuts a value into pieces of {@link PIECE_CHARS}. The last piece may overlap the one before it.
 */
function* piecesOf(value: string): Iterable<string> {
  for (let at = 0; at + PIECE_CHARS < value.length; at += PIECE_CHARS) {
    yield value.slice(at, at + PIECE_CHARS);
  }
  if (value.length >= MIN_CHARS) yield value.slice(-PIECE_CHARS);
}

/**
 * The last `maxChars` of `output`, without the secrets and without passwords in connection
 * strings. The result is one line, unless `hasLines` is set. It is empty if the secrets are too
 * long to search for.
 */
export function shownText(
  output: string,
  secrets: readonly string[],
  { maxChars, hasLines }: {
    readonly maxChars: number;
    readonly hasLines?: boolean;
  },
): string {
  const secretChars = secrets.reduce((sum, secret) => sum + secret.length, 0);
  if (secretChars > MAX_SECRET_CHARS) return "";
  const text = output.slice(-SEARCHED_CHARS);
  const from = Math.max(0, text.length - maxChars);
  const range = { from, to: text.length };
  const shown = maskedSlice(text, range, markSecrets(text, range, secrets));
  return (hasLines ? shown : shown.replace(/\s+/g, " ")).trim();
}

/** The positions of a text that are shown; `to` is exclusive. */
interface ShownRange {
  readonly from: number;
  readonly to: number;
}

/**
 * Returns a flag for each character of `text`, which is 1 if the character must be hidden. Each
 * short substring is looked up in a set, so the work grows with the size of the secrets, and not
 * with their number times the text.
 */
function markSecrets(text: string, range: ShownRange, secrets: readonly string[]): Uint8Array {
  const isHidden = new Uint8Array(text.length);
  for (const match of matchesIn(text)) {
    const [start, end] = match.indices![1]!;
    isHidden.fill(1, start, end);
  }
  const pieces = new Set(secrets.flatMap(formsOf).flatMap((form) => [...piecesOf(form)]));
  // A piece that begins before the range can reach into it.
  for (let at = Math.max(0, range.from - PIECE_CHARS); at < range.to; at++) {
    for (let length = MIN_CHARS; length <= PIECE_CHARS; length++) {
      if (pieces.has(text.slice(at, at + length))) isHidden.fill(1, at, at + length);
    }
  }
  return isHidden;
}

/** The range of the text, with one placeholder for each run of hidden characters. */
function maskedSlice(text: string, range: ShownRange, isHidden: Uint8Array): string {
  let shown = "";
  for (let at = range.from; at < range.to; at++) {
    const beginsRun = at === range.from || !isHidden[at - 1];
    if (!isHidden[at]) shown += text[at];
    else if (beginsRun) shown += HIDDEN;
  }
  return shown;
}
