/** Holds what a person has typed into the editor, and loads the stack's files at first. */
import { useEffect, useRef, useState } from "preact/hooks";
import { getJson } from "../api.ts";
import { draftKeyOf, dropDraft, keepDraft, readDraft } from "../draft.ts";
import type { StackProject } from "@/src/model/stacks/stack_project.ts";

const NO_PROJECT: StackProject = { Variables: [], Files: [] };

/**
 * `text` and `project` are undefined until they are loaded.
 * @param newest the stack's newest version; 0 if there is none
 */
export function useEditedFiles(stack: string | undefined, version: string, newest: number) {
  // Store the typed text in the browser, so that it is still there if the user has to log in again.
  const draftKey = draftKeyOf(stack ?? "", version);
  const [draft] = useState(() => readDraft(sessionStorage, draftKey));
  /** The newest version of the stack that the user has seen; 0 if there was none. */
  const openedAt = useRef(draft?.after ?? newest);
  const [text, setText] = useState<string | undefined>(
    draft?.text ?? (stack === undefined ? "" : undefined),
  );
  const [project, setProject] = useState(draft?.project ?? (stack ? undefined : NO_PROJECT));
  const changeProject = (project: StackProject) => {
    keepDraft(sessionStorage, draftKey, { text: text ?? "", project, after: openedAt.current });
    setProject(project);
  };
  const type = (typed: string) => {
    keepDraft(sessionStorage, draftKey, { text: typed, after: openedAt.current });
    setText(typed);
  };
  const [loadError, setLoadError] = useState("");
  useEffect(() => {
    const path = `/api/fleet/stacks/${stack}/versions/${version || "latest"}`;
    if (text === undefined) {
      getJson<{ File: string }>(path).then(
        ({ File }) => setText(File),
        ({ message }) => setLoadError(message),
      );
    }
    if (project) return;
    getJson<StackProject>(`${path}/project`).then(setProject, ({ message, status }) => {
      setLoadError(message);
      // After any other failure, an empty list would remove variables that still exist.
      if (status === 404) setProject(NO_PROJECT);
    });
  }, []);
  const forget = () => dropDraft(sessionStorage, draftKey);
  return { text, project, loadError, openedAt, type, changeProject, forget };
}
