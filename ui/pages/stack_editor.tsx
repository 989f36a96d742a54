import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { getJson, send } from "../api.ts";
import { draftKeyOf, dropDraft, keepDraft, readDraft } from "../draft.ts";
import { Failure, forgetFile, Skeleton, unreadable } from "../parts/basics.tsx";
import { currentFile, runsUnderCompose, useStacks } from "../stack_rows.ts";
import type { StackProject } from "@/src/model/stacks/stack_project.ts";
import { originText } from "@/src/features/stacks/images/model/image_behind.ts";
import {
  type LostData,
  lostSentence,
  startWithout,
} from "@/src/features/stacks/data/model/lost_data.ts";
import type { Mirror } from "../editor/code_mirror.ts";
import { mapProject } from "../editor/entries.ts";
import { lineFault } from "../editor/line_fault.ts";
import { Project } from "../editor/project.tsx";
import { useRules } from "../editor/rules_check.tsx";
import { Source } from "../editor/source.tsx";
import { Check, Field } from "../parts/field.tsx";

/** The changes that a deployment of the compose file would make. */
interface Plan {
  readonly Lines: readonly string[];
  readonly Notes: readonly string[];
  readonly Missing: readonly string[];
  readonly Lost: readonly LostData[];
  readonly NewImages?: readonly string[];
}

/** Debounce delay before the typed text is compared with the cluster. */
const PAUSE_MS = 400;
const NAME = /^[a-zA-Z0-9][\w-]{0,62}$/;
const NO_PROJECT: StackProject = { Variables: [], Files: [] };

/**
 * Edits a compose file, shows what it would change, and deploys it. If `stack` is not given, the
 * editor creates a new stack. Otherwise, the editor starts from the stack's `version`, or from the
 * newest version if none is given.
 */
export function StackEditor({ stack, version = "" }: { stack?: string; version?: string }) {
  const [name, setName] = useState(stack ?? "");
  // Store the typed text in the browser, so that it is still there if the user has to log in again.
  const draftKey = draftKeyOf(stack ?? "", version);
  const stacks = useStacks();
  const row = stacks.find((each) => each.name === stack);
  const newest = currentFile(row);
  const base = row?.kept?.Versions.find(({ Version }) => String(Version) === version) ?? newest;
  const [draft] = useState(() => readDraft(sessionStorage, draftKey, newest?.Version ?? 0));
  /** The newest version of the stack that the user has seen; 0 if there was none. */
  const openedAt = useRef(draft?.after ?? newest?.Version ?? 0);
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
  // An app that exists keeps its rules, also if a whole file is pasted over its text.
  const named = stacks.find((each) => each.name === name);
  const isPreselected = !named || !version && runsUnderCompose(named) ||
    named.services.length === 0 && !currentFile(named);
  const rules = useRules(text, { isPreselected, onChange: type });
  const [prune, setPrune] = useState(false);
  /** The lost data that the person gives up. */
  const [givenUp, setGivenUp] = useState<readonly string[]>([]);
  /** Whether the last plan has offered a safe update. An error leaves the choice on the page. */
  const [isOffered, setOffered] = useState(false);
  const [Safe, setSafe] = useState(true);
  const [plan, setPlan] = useState<Plan>();
  const [error, setError] = useState("");
  const [busy, setBusy] = useState(false);
  const [mirror, setMirror] = useState<Mirror>();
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
  const body = {
    File: rules.file,
    Prune: prune,
    Project: project && mapProject(project, (all) => all.filter((one) => one.Name || one.Value)),
    ...(isOffered && { Safe }),
    ...(version ? { From: Number(version) } : {}),
  };
  const isNamed = NAME.test(name);
  useLayoutEffect(() => {
    setPlan(undefined);
    setError("");
    if (!isNamed || !text?.trim() || !rules.file || !project) return;
    let over = false;
    const timer = setTimeout(() => {
      send<Plan>("POST", `/api/fleet/stacks/${name}/plan`, body).then(
        (found) => {
          if (over) return;
          // A new offer changes the request, so its plan follows.
          if (Boolean(found.NewImages) === isOffered) setPlan(found);
          else setOffered(!isOffered);
        },
        (failure) => over || setError(String(failure.message)),
      );
    }, PAUSE_MS);
    return () => {
      over = true;
      clearTimeout(timer);
    };
  }, [
    name,
    rules.file,
    project,
    prune,
    isOffered,
    Safe,
    newest?.Version,
    row?.kept?.Differences.join(),
  ]);
  const deploy = async () => {
    setBusy(true);
    setError("");
    try {
      const After = openedAt.current;
      // The agent refuses this deployment if someone else has deployed a version later than
      // `After`. Update `openedAt` so that a second attempt may overwrite that version. This is
      // safe because by then the page shows the user the changes relative to that version.
      openedAt.current = newest?.Version ?? 0;
      const path = `/api/fleet/stacks/${name}/deploy`;
      const { Unconfirmed } = await send<{ Unconfirmed?: string }>("POST", path, {
        ...body,
        StartEmpty: givenUp,
        ...(stack === undefined ? {} : { After }),
      });
      dropDraft(sessionStorage, draftKey);
      if (Unconfirmed) setError(`It is deployed, but ${Unconfirmed}`);
      else location.hash = `#/stack/${name}`;
    } catch (failure) {
      setError(failure instanceof Error ? failure.message : String(failure));
    } finally {
      setBusy(false);
    }
  };
  const upload = async (file: File | undefined) => {
    if (!file) return;
    const content = await file.text().catch(() => undefined);
    if (content === undefined) return setError(unreadable(file));
    type(content);
    const [, found] = /^(.+?)\.ya?ml$/.exec(file.name) ?? [];
    if (name === "" && found && !/compose|stack/.test(found) && NAME.test(found)) setName(found);
  };
  const title = stack === undefined
    ? "Deploy an app"
    : version
    ? `Roll ${stack} back to version ${version}`
    : `Edit ${stack}`;
  const origin = row?.kept && originText(row.kept);
  const ready = plan !== undefined && plan.Missing.length === 0 && !busy &&
    plan.Lost.every(({ Name }) => givenUp.includes(Name));
  return (
    <>
      <div class="page-head">
        <h1>{title}</h1>
        <div class="buttons">
          <a
            class="button"
            href={stack === undefined ? "#/stacks" : `#/stack/${stack}`}
            onClick={() => dropDraft(sessionStorage, draftKey)}
          >
            Cancel
          </a>
          <button type="button" class="primary" disabled={!ready} onClick={() => void deploy()}>
            {busy ? "Deploying…" : "Deploy"}
          </button>
        </div>
      </div>
      <div class="editor">
        <section>
          {stack === undefined && (
            <div class="form">
              <Field
                label="Name"
                value={name}
                example="shop"
                onChange={(text) => setName(text.trim())}
              />
              <label class="field">
                Compose file from this device
                <input
                  type="file"
                  accept=".yaml,.yml"
                  onClick={forgetFile}
                  onChange={(event) => void upload(event.currentTarget.files?.[0])}
                />
              </label>
            </div>
          )}
          {loadError && <Failure message={loadError} />}
          {text === undefined || !project ? !loadError && <Skeleton rows={8} /> : (
            <>
              <Source text={text} error={error} onChange={type} onOpen={setMirror} />
              {base?.Overrides?.map((file) => (
                <p class="soft" key={file}>
                  The file <code>{file}</code> below is merged over this text.
                </p>
              ))}
              <Project project={project} onChange={changeProject} />
            </>
          )}
        </section>
        <section aria-live="polite">
          <h2>What will change</h2>
          {newest && newest.Version !== openedAt.current && !busy && (
            <Failure
              message={`${newest.Author} has deployed version ${newest.Version} since you opened this: your file replaces it.`}
            />
          )}
          {error ? <Fault message={error} mirror={mirror} /> : plan
            ? (
              <>
                {plan.Lost.map((one) => (
                  <div key={`${one.Node} ${one.Name}`}>
                    <Failure message={lostSentence(one)} />
                    <Check
                      label={`Give ${one.Name} up, and ${startWithout([one])}`}
                      value={givenUp.includes(one.Name)}
                      onChange={(isOn) =>
                        setGivenUp(
                          isOn
                            ? [...givenUp, one.Name]
                            : givenUp.filter((name) => name !== one.Name),
                        )}
                    />
                  </div>
                ))}
                <Changes plan={plan} />
              </>
            )
            : (
              <p class="soft">
                {name !== "" && !isNamed
                  ? "The name may have letters, digits, - and _, and begins with a letter or digit."
                  : isNamed && text?.trim()
                  ? "Comparing with the cluster…"
                  : "Enter a name and a compose file. Nothing changes before you press Deploy."}
              </p>
            )}
          {origin && <p class="soft" data-origin>{origin}</p>}
          {isOffered && (
            <Check
              label="Safe update: make a checkpoint first, and go back with the data if the new image fails"
              value={Safe}
              onChange={setSafe}
            />
          )}
          <Check
            label="Remove services that are no longer in the file"
            value={prune}
            onChange={setPrune}
          />
          {rules.box}
        </section>
      </div>
    </>
  );
}

function Changes({ plan: { Lines: lines, Notes: notes, Missing: missing } }: { plan: Plan }) {
  return (
    <>
      {missing.map((sentence) => <Failure key={sentence} message={sentence} />)}
      {notes.length > 0 && (
        <div class="banner" role="group" aria-label="Warnings">
          {notes.map((note) => <div key={note}>Warning: {note}</div>)}
        </div>
      )}
      <pre class="plan" data-plan>
        {lines.length === 0 ? "Nothing would change." : lines.join("\n")}
      </pre>
    </>
  );
}

/** An error message. If it names a line of the file, a button selects this line. */
function Fault({ message, mirror }: { message: string; mirror: Mirror | undefined }) {
  const line = lineFault(message)?.line;
  return (
    <>
      <Failure message={message} />
      {line && mirror && (
        <button type="button" onClick={() => mirror.selectLine(line)}>Go to line {line}</button>
      )}
    </>
  );
}
