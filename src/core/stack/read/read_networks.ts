/**
 * Reads a service's `networks` with their options, such as aliases and fixed addresses, and its
 * `links`.
 */
import { canonicalAddress } from "../../../base/addresses.ts";
import {
  ENDPOINT_OPTIONS,
  type EndpointOption,
  optionProblem,
} from "../../../model/networks/endpoint_options.ts";
import { isLink } from "../../../model/services/links.ts";
import type { Cursor } from "../yaml/cursor.ts";
import { checkedEntries } from "../yaml/keys.ts";
import { readTexts } from "./read_texts.ts";
import type { NetworkUse } from "../stack_file.ts";

export function readNetworks(at: Cursor): Record<string, NetworkUse> {
  return Object.fromEntries(
    at.isList
      ? at.strings().map((name) => [name, {}])
      : at.entries().map(([name, use]) => [name, readUse(use)]),
  );
}

function readUse(at: Cursor): NetworkUse {
  const use: NetworkUse = {};
  const known = ["aliases", "driver_opts", ...ENDPOINT_OPTIONS];
  for (const [name, value] of checkedEntries(at, { known })) {
    const key = name as keyof NetworkUse;
    if (key === "aliases") use[key] = value.strings();
    else if (key === "driver_opts") use[key] = readTexts(value);
    else if (key === "link_local_ips") {
      use[key] = value.items().map((item) => readOption(key, item));
    } else if (key === "priority" || key === "gw_priority") use[key] = value.integer();
    else use[key] = readOption(key, value);
  }
  return use;
}

/** Reads an option such as a fixed address. An empty value, as from `${ADDRESS:-}`, stays "". */
export function readOption(name: EndpointOption, at: Cursor): string {
  const text = name === "mac_address"
    ? at.text().replaceAll("-", ":")
    : canonicalAddress(at.text()) ?? at.text();
  const problem = text && optionProblem(name, text);
  return problem ? at.fail(problem) : text;
}

export function readLinks(at: Cursor): string[] {
  return at.items().map((item) => {
    const text = item.text();
    if (isLink(text) || isLink(`${text}:${text}`)) return text;
    return item.fail(`"${text}" is not a link: write it like db or db:mysql`);
  });
}
