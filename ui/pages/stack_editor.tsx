import { useState } from "preact/hooks";
import { send } from "../api.ts";
import { inLocalTime } from "../format.ts";
import { Failure, forgetFile, Skeleton, unreadable } from "../parts/basics.tsx";
import { currentFile, runsUnderCompose, type StackRow, useStacks } from "../stack_rows.ts";
import { originText } from "@/src/features/stacks/images/model/image_behind.ts";
import {
  type LostData,
  lostSentence,
  startWithout,
} from "@/src/features/stacks/request/lost_data.model.ts";
import type { Mirror } from "../editor/code_mirror.ts";
import { mapProject } from "../editor/entries.ts";
import { lineFault } from "../editor/line_fault.ts";
import { Project } from "../editor/project.tsx";
import { useRules } from "../editor/rules_check.tsx";
import { Source } from "../editor/source.tsx";
import { Check, Field } from "../parts/field.tsx";
import { type Plan, usePlan } from "../editor/deployment_plan.ts";
import { useEditedFiles } from "../editor/edited_files.ts";

const NAME = /^[a-zA-Z0-9][\w-]{0,62}$/;

/**
 * Edits a compose file, shows what it would change, and deploys it. If `stack` is not given, the
 * editor creates a new stack. Otherwise, the editor starts from the stack's `version`, or from the
 * newest version if none is given.
 */
export function StackEditor({ stack, version = "" }: { stack?: string; version?: string }) {
  const editor = useEditor(stack, version);
  const { files, isBusy } = editor;
  const isReady = editor.plan !== undefined && isComplete(editor.plan, editor.givenUp) && !isBusy;
  return (
    <>
      <div class="page-head">
        <h1>{titleOf(stack, version)}</h1>
        <div class="buttons">
          <a
            class="button"
            href={stack === undefined ? "#/stacks" : `#/stack/${stack}`}
            onClick={files.forget}
          >
            Cancel
          </a>
          <button
            type="button"
            class="primary"
            disabled={!isReady}
            onClick={() => void editor.deploy()}
          >
            {isBusy ? "Deploying…" : "Deploy"}
          </button>
        </div>
      </div>
      <div class="editor">
        <section>
          {stack === undefined && <NewApp editor={editor} />}
          <Files editor={editor} />
        </section>
        <section aria-live="polite">
          <h2>What will change</h2>
          <Outcome editor={editor} />
          <Choices editor={editor} />
        </section>
      </div>
    </>
  );
}

type Editor = ReturnType<typeof useEditor>;

/** The editor's state: the files, the person's choices, their plan, and the deployment. */
function useEditor(stack: string | undefined, version: string) {
  const [name, setName] = useState(stack ?? "");
  const row = useStacks().find((each) => each.name === stack);
  const newest = currentFile(row);
  const base = row?.kept?.Versions.find(({ Version }) => String(Version) === version) ?? newest;
  const files = useEditedFiles(stack, version, newest?.Version ?? 0);
  const { text, project } = files;
  const isPreselected = preselectsCompose(row, version);
  const rules = useRules(text, { isPreselected, onChange: files.type });
  const choices = useChoices();
  const { prune, isOffered, setOffered, Safe, ShowValues } = choices;
  const [error, setError] = useState("");
  const [isBusy, setBusy] = useState(false);
  const [mirror, setMirror] = useState<Mirror>();

  const body = {
    File: rules.file,
    Prune: prune,
    IsNew: stack === undefined,
    Project: project && mapProject(project, (all) => all.filter((one) => one.Name || one.Value)),
    ...(isOffered && { Safe }),
    ...(version ? { From: Number(version) } : {}),
  };
  const canPlan = NAME.test(name) && text?.trim() && rules.file && project;
  const differences = row?.kept?.Differences.join();
  const plan = usePlan(
    { name, body: canPlan ? { ...body, ShowValues } : undefined, isOffered, setOffered, setError },
    [name, rules.file, project, prune, isOffered, Safe, ShowValues, newest?.Version, differences],
  );
  const deploy = async () => {
    setBusy(true);
    setError("");
    try {
      const After = files.openedAt.current;
      // The agent refuses this deployment if someone else has deployed a version later than
      // `After`. Update `openedAt` so that a second attempt may overwrite that version. This is
      // safe because by then the page shows the user the changes relative to that version.
      files.openedAt.current = newest?.Version ?? 0;
      const path = `/api/fleet/stacks/${name}/deploy`;
      const { Unconfirmed } = await send<{ Unconfirmed?: string }>("POST", path, {
        ...body,
        FromEditor: true,
        StartEmpty: choices.givenUp,
        ...(stack === undefined ? {} : { After }),
      });
      files.forget();
      if (Unconfirmed) setError(`It is deployed, but ${Unconfirmed}`);
      else location.hash = `#/stack/${name}`;
    } catch (failure) {
      setError(failure instanceof Error ? failure.message : String(failure));
    } finally {
      setBusy(false);
    }
  };
  return {
    ...choices,
    name,
    setName,
    row,
    newest,
    base,
    files,
    rules,
    plan,
    error,
    setError,
    mirror,
    setMirror,
    isBusy,
    deploy,
  };
}

function useChoices() {
  const [prune, setPrune] = useState(false);
  /** The lost data that the person gives up. */
  const [givenUp, setGivenUp] = useState<readonly string[]>([]);
  /** Whether the last plan has offered a safe update. An error leaves the choice on the page. */
  const [isOffered, setOffered] = useState(false);
  const [Safe, setSafe] = useState(true);
  const [ShowValues, setShowValues] = useState(false);
  return {
    prune,
    setPrune,
    givenUp,
    setGivenUp,
    isOffered,
    setOffered,
    Safe,
    setSafe,
    ShowValues,
    setShowValues,
  };
}

/** An app that exists keeps its rules, also if a whole file is pasted over its text. */
function preselectsCompose(app: StackRow | undefined, version: string): boolean {
  if (!app) return true;
  if (!version && runsUnderCompose(app)) return true;
  return app.services.length === 0 && !currentFile(app);
}

const isComplete = ({ Missing, Lost }: Plan, givenUp: readonly string[]): boolean =>
  Missing.length === 0 && Lost.every(({ Name }) => givenUp.includes(Name));

function titleOf(stack: string | undefined, version: string): string {
  if (stack === undefined) return "Deploy an app";
  return version ? `Roll ${stack} back to version ${version}` : `Edit ${stack}`;
}

/** Asks for the name of a new app, and offers to read its file from this device. */
function NewApp({ editor: { name, setName, files, setError } }: { editor: Editor }) {
  const upload = async (file: File | undefined) => {
    if (!file) return;
    const content = await file.text().catch(() => undefined);
    if (content === undefined) return setError(unreadable(file));
    files.type(content);
    const [, found] = /^(.+?)\.ya?ml$/.exec(file.name) ?? [];
    if (name === "" && found && !/compose|stack/.test(found) && NAME.test(found)) setName(found);
  };
  return (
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
  );
}

function Files({ editor: { files, base, error, setMirror } }: { editor: Editor }) {
  const { text, project, loadError, type, changeProject } = files;
  return (
    <>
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
    </>
  );
}

/** The plan, its error, or what the editor still needs for a plan. */
function Outcome({ editor }: { editor: Editor }) {
  const { newest, files, isBusy, error, mirror, plan } = editor;
  return (
    <>
      {newest && newest.Version !== files.openedAt.current && !isBusy && (
        <Failure
          message={`${newest.Author} has deployed version ${newest.Version} since you opened this: your file replaces it.`}
        />
      )}
      {error && <Fault message={error} mirror={mirror} />}
      {!error && plan && (
        <>
          {plan.Lost.map((lost) => (
            <GiveUp key={`${lost.Node} ${lost.Name}`} lost={lost} editor={editor} />
          ))}
          <Changes plan={plan} />
        </>
      )}
      {!error && !plan && <p class="soft">{whyNoPlan(editor.name, files.text)}</p>}
    </>
  );
}

function whyNoPlan(name: string, text: string | undefined): string {
  if (name !== "" && !NAME.test(name)) {
    return "The name may have letters, digits, - and _, and begins with a letter or digit.";
  }
  if (name !== "" && text?.trim()) return "Comparing with the cluster…";
  return "Enter a name and a compose file. Nothing changes before you press Deploy.";
}

function GiveUp({ lost, editor: { givenUp, setGivenUp } }: { lost: LostData; editor: Editor }) {
  const choose = (isOn: boolean) =>
    setGivenUp(isOn ? [...givenUp, lost.Name] : givenUp.filter((name) => name !== lost.Name));
  return (
    <div>
      <Failure message={lostSentence(lost)} />
      <Check
        label={`Give ${lost.Name} up, and ${startWithout([lost])}`}
        value={givenUp.includes(lost.Name)}
        onChange={choose}
      />
    </div>
  );
}

function Choices({ editor }: { editor: Editor }) {
  const { row, isOffered, Safe, setSafe, prune, setPrune, rules } = editor;
  const origin = row?.kept && originText(row.kept);
  return (
    <>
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
      {editor.row && (
        <Check
          label="Show the values of commands and variables in the plan"
          value={editor.ShowValues}
          onChange={editor.setShowValues}
        />
      )}
    </>
  );
}

function Changes({ plan: { Lines: lines, Notes: notes, Missing: missing } }: { plan: Plan }) {
  return (
    <>
      {missing.map((sentence) => <Failure key={sentence} message={sentence} />)}
      {notes.length > 0 && (
        <div class="banner" role="group" aria-label="Warnings">
          {notes.map((note) => <div key={note}>Warning: {inLocalTime(note)}</div>)}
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
