/** An entry of the public answer of `GET /fleet/history`. */
import type { HistoryEntry } from "./happening.ts";

interface PublicEntry {
  readonly ID: string;
  readonly Time: string;
  readonly Until: string;
  readonly Count: number;
  readonly Kind: string;
  readonly Apps: readonly string[];
  readonly Service: string;
  readonly Node: string;
  readonly Sentence: string;
  readonly Failed: boolean;
}

export function publicEntry(entry: HistoryEntry): PublicEntry {
  const { ID, Time, Until, Count, Kind, Apps, Service, Node, Sentence, Failed } = entry;
  return { ID, Time, Until, Count, Kind, Apps, Service, Node, Sentence, Failed };
}
