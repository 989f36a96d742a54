/** Writes a change of a domain into an app's compose files, and keeps their comments. */
import { type Document, isMap, isScalar, isSeq, parseDocument, Scalar } from "yaml";
import {
  type DomainChange,
  entryOf,
  withEntry,
} from "@/src/features/domains/model/domain_change.ts";

const DOMAINS = "fleet.domain";
const LOGINS = "fleet.domain.logins";
const LISTED = "x-domains";

const parse = (text: string) => parseDocument(text, { schema: "failsafe", merge: true });
const spellings = (label: string) => [label, `io.${label}`];
/** Compose reads a single `$` as the start of a variable. */
const escaped = (text: string | undefined) => text?.split("$").join("$$");

/** Without quotes, an empty value would be null. */
const emptyText = () => Object.assign(new Scalar(""), { type: Scalar.QUOTE_DOUBLE });

/** One service in one file. */
class FileService {
  readonly #file: Document;
  readonly #text: string;
  readonly #service: string;
  #isChanged = false;

  constructor(text: string, service: string) {
    this.#file = parse(text);
    this.#text = text;
    this.#service = service;
  }

  /** The service's settings, with those that it gets from anchors. */
  get merged() {
    return this.#file.toJS()?.services?.[this.#service];
  }

  label(name: string): string | undefined {
    const labels = this.merged?.deploy?.labels ?? {};
    const pairs: string[][] = Array.isArray(labels)
      ? labels.map((line) => String(line).split(/=(.*)/s))
      : Object.entries(labels);
    return pairs.find(([key]) => spellings(name).includes(key!))?.[1];
  }

  /** Without a value, removes the label. */
  setLabel(name: string, value: string | undefined): void {
    const path = this.#ownPath("deploy", "labels");
    const labels = this.#file.getIn(path);
    if (isSeq(labels)) {
      const keyOf = (item: unknown) => isScalar(item) ? String(item.value).split("=")[0]! : "";
      const old = labels.items.find((item) => spellings(name).includes(keyOf(item)));
      if (value === undefined) labels.items = labels.items.filter((item) => item !== old);
      else if (isScalar(old)) old.value = `${keyOf(old)}=${value}`;
      else labels.add(`${name}=${value}`);
    } else {
      const key = spellings(name).find((key) => this.#file.hasIn([...path, key])) ?? name;
      if (value === undefined) this.#file.deleteIn([...path, key]);
      else this.#file.setIn([...path, key], value || emptyText());
    }
    // A label that the service gets from an anchor cannot be removed here.
    if (this.label(name) !== value) throw this.byHand();
  }

  changeListed(change: DomainChange): void {
    const path = this.#ownPath(LISTED);
    const node = this.#file.getIn(path, true);
    const list = isSeq(node) ? node : this.#file.createNode([node], { flow: true });
    const { Former, Entry } = change;
    if (Former === undefined) list.add(Entry);
    else {
      const old = list.items.filter(isScalar).find(({ value }) => entryOf(String(value), Former));
      if (!old) throw this.byHand();
      old.value = withEntry(String(old.value), change);
      if (old.value === "") list.items = list.items.filter((item) => item !== old);
    }
    if (list.items.length > 0) this.#file.setIn(path, list);
    else this.#file.deleteIn(path);
  }

  /** @throws Error if the setting comes from elsewhere, or if other services share it */
  #ownPath(...keys: string[]): string[] {
    if (!this.merged || this.merged.extends) throw this.byHand();
    const path = ["services", this.#service, ...keys];
    let merged = this.#file.toJS();
    for (const [i, key] of path.entries()) {
      merged = merged?.[key];
      const node = this.#file.getIn(path.slice(0, i + 1), true);
      const isOwn = (isMap(node) || isSeq(node) || key === LISTED && isScalar(node)) &&
        !node.anchor;
      if (merged !== undefined && !isOwn) throw this.byHand();
    }
    this.#isChanged = true;
    return path;
  }

  byHand(): Error {
    return new Error(
      `${this.#service} gets this from a variable or from shared settings: edit the app, and change ${DOMAINS} under deploy.labels or ${LISTED} there.`,
    );
  }

  toString(): string {
    if (!this.#isChanged) return this.#text;
    const indent = /^ +(?=[^\s#-])/m.exec(this.#text)?.[0].length ?? 2;
    return this.#file.toString({ indent, lineWidth: 0, flowCollectionPadding: false });
  }
}

/**
 * @param texts the files, in the order in which they are merged
 * @throws Error if only a person can make the change
 */
export function withDomainChange(
  texts: readonly string[],
  service: string,
  planned: DomainChange,
): string[] {
  const change = { ...planned, Entry: escaped(planned.Entry) };
  const entries = texts.map((text) => new FileService(text, service));
  const withLabel = (name: string) => entries.filter((entry) => entry.label(name) !== undefined);
  // A label replaces the names in `x-domains`.
  const labelled = withLabel(DOMAINS).at(-1);
  const listing = labelled ? undefined : entries.findLast(({ merged }) => merged?.[LISTED]);
  const main = labelled ?? listing ?? entries.find(({ merged }) => merged) ?? entries[0]!;
  const changesEntry = (change.Former ?? change.Entry) !== undefined;
  if (changesEntry && listing) listing.changeListed(change);
  else if (changesEntry) changeLabel(main, change);

  if (change.Domains === "") {
    // A file with logins and no domain is refused. The name keeps its logins anyway.
    for (const entry of withLabel(LOGINS)) entry.setLabel(LOGINS, undefined);
  } else if (change.Logins !== undefined) {
    (withLabel(LOGINS).at(-1) ?? main).setLabel(LOGINS, escaped(change.Logins));
  }
  return entries.map(String);
}

function changeLabel(entry: FileService, change: DomainChange): void {
  const label = entry.label(DOMAINS) ?? "";
  if (change.Former !== undefined && !entryOf(label, change.Former)) throw entry.byHand();
  entry.setLabel(DOMAINS, withEntry(label, change) || undefined);
}
