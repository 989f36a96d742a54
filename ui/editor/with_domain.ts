import { isMap, isScalar, isSeq, parseDocument } from "yaml";

const LABELS = ["fleet.domain", "io.fleet.domain"];
const parse = (text: string) => parseDocument(text, { schema: "failsafe", merge: true });
const hasLabel = (entry?: { deploy?: unknown }) =>
  /fleet\.domain["=]/.test(JSON.stringify(entry?.deploy ?? ""));

/** Of files that are merged in this order, the index of the one that has a service's domains. */
export function fileWithDomains(texts: readonly string[], service: string): number {
  const entries = texts.map((text) => parse(text).toJS()?.services?.[service]);
  return [
    entries.findLastIndex(hasLabel),
    entries.findLastIndex((one) => one?.["x-domains"]),
    entries.findIndex(Boolean),
  ].find((index) => index >= 0) ?? 0;
}

/**
 * Adds a domain to a service of a compose file, and keeps the comments.
 * @throws Error if the labels come from elsewhere, or if other services share them
 */
export function withDomain(text: string, service: string, domain: string): string {
  const file = parse(text);
  const byHand = new Error(
    `${service} has no labels of its own in the app's file: edit the app, and add ${domain} to fleet.domain under deploy.labels.`,
  );
  let merged = file.toJS();
  const entry = merged?.services?.[service];
  if (!entry || entry.extends) throw byHand;
  // A new label would replace the names in `x-domains`.
  const isListed = entry["x-domains"] && !hasLabel(entry);
  const path = ["services", service, ...isListed ? ["x-domains"] : ["deploy", "labels"]];
  for (const [i, key] of path.entries()) {
    merged = merged?.[key];
    const node = file.getIn(path.slice(0, i + 1), true);
    const isOwn = (isMap(node) || isSeq(node) || isListed && isScalar(node)) && !node.anchor;
    if (merged !== undefined && !isOwn) throw byHand;
  }
  const labels = file.getIn(path);
  if (isListed) {
    if (isSeq(labels)) labels.add(domain);
    else file.setIn(path, file.createNode([labels, domain], { flow: true }));
  } else if (isSeq(labels)) {
    const old = labels.items.filter(isScalar).find(({ value }) =>
      LABELS.includes(String(value).split("=")[0]!)
    );
    if (old) old.value = `${old.value} ${domain}`;
    else labels.add(`${LABELS[0]}=${domain}`);
  } else {
    const label = LABELS.find((name) => merged?.[name]);
    file.setIn([...path, label ?? LABELS[0]], label ? `${merged[label]} ${domain}` : domain);
  }
  const indent = /^ +(?=[^\s#-])/m.exec(text)?.[0].length ?? 2;
  return file.toString({ indent, lineWidth: 0, flowCollectionPadding: false });
}
