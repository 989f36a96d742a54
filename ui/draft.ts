import type { StackProject } from "@/src/model/stacks/stack_project.ts";
import { DRAFT_PREFIX } from "./draft_owner.ts";
import { withoutTypedSecrets } from "./editor/entries.ts";

/** A compose file that the user has edited but not yet deployed. */
export interface Draft {
  readonly text: string;
  /** Secret values are not stored. */
  readonly project?: StackProject | undefined;
  /** The newest version of the stack that the user has seen; 0 if there was none. */
  readonly after: number;
}

type Storage = Pick<globalThis.Storage, "getItem" | "setItem" | "removeItem">;

export const draftKeyOf = (stack: string, version: string) => `${DRAFT_PREFIX}${stack} ${version}`;
const projectKey = (key: string) => `${key} project`;
const versionKey = (key: string) => `${key} after`;

export function readDraft(storage: Storage, key: string): Draft | undefined {
  const text = storage.getItem(key);
  const project = storage.getItem(projectKey(key));
  return text === null ? undefined : {
    text,
    after: Number(storage.getItem(versionKey(key))),
    ...(project ? { project: JSON.parse(project) } : {}),
  };
}

export function keepDraft(storage: Storage, key: string, { text, after, project }: Draft): void {
  if (project) storage.setItem(projectKey(key), JSON.stringify(withoutTypedSecrets(project)));
  storage.setItem(key, text);
  storage.setItem(versionKey(key), String(after));
}

export function dropDraft(storage: Storage, key: string): void {
  storage.removeItem(key);
  storage.removeItem(projectKey(key));
  storage.removeItem(versionKey(key));
}
