import { parseJson } from "../../../base/parse_json.ts";
import { decode } from "../../../model/json.ts";
import { Sight } from "../model/floating.ts";

export const MAX_SIGHT_BYTES = 1_024;

/** Decodes a node's answer, without characters that could control a terminal. */
export function decodeSight(text: string): Sight {
  const entries = Object.entries(decode(Sight, parseJson(text), "the node's answer"));
  return Object.fromEntries(
    entries.map((
      [name, value],
    ) => [name, typeof value === "string" ? value.replace(/[^ -~]/g, "") : value]),
  );
}
