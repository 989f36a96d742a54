import { useState } from "preact/hooks";
import { useUpdates } from "../parts/updates.tsx";
import { MAJOR_ADVICE } from "@/src/features/updates/newer_images/model/outdated.ts";
import type { ServiceRow } from "@/src/api/ui/rows.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { resumedSpec } from "@/src/model/services/stopped.ts";
import { mayDeploy, send } from "../api.ts";
import { draftImages } from "../editor/draft_images.ts";
import { useApps } from "../parts/app_facts.tsx";
import { Check } from "../parts/field.tsx";
import { currentFile } from "../stack_rows.ts";
import { mergedLines } from "../merged_lines.ts";
import { Dialog, VERBATIM, Warnings } from "../parts/basics.tsx";
import { SpecDifference } from "../parts/spec_difference.tsx";
import { hiddenSpec, useValuesShown } from "../parts/values.tsx";
import { fieldsOf, type SpecFields, withFields } from "../spec_fields.ts";
import { restartsInPlace } from "@/src/model/containers/kept_containers.ts";
import { Operator } from "../operate.ts";
import { useProblems } from "../problems.ts";
import { isAbout } from "../states.ts";
import type { Upkeep } from "../stack_upkeep.ts";
import { forced } from "@/src/model/services/service.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";

/** A service as returned by Docker's API. */
export interface FullService {
  readonly Version: { readonly Index: number };
  readonly Spec: ServiceSpec;
  readonly PreviousSpec?: ServiceSpec;
}

/** The actions that a service's page offers. Each action has its own URL. */
export const SERVICE_ACTIONS = [
  "change",
  "scale",
  "restart",
  "renew",
  "rollback",
  "stop",
  "start",
  "remove",
] as const;
export type ServiceAction = typeof SERVICE_ACTIONS[number];

interface Props {
  readonly service: ServiceRow;
  readonly full: FullService;
  /** Number of tasks that are currently running. */
  readonly running: number;
  readonly onClose: () => void;
}

/** The confirmation dialog for an action on a service. It describes the action's effects. */
export function ServiceChange({ action, ...props }: Props & { readonly action: ServiceAction }) {
  const Chosen = DIALOGS[action];
  return <Chosen {...props} />;
}

/** Returns the API's warnings, except those that the dialog has shown before. */
async function update({ service, full }: Props, spec: ServiceSpec, more = ""): Promise<string[]> {
  const answer = await send<{ Warnings?: string[] | null } | undefined>(
    "POST",
    `/api/services/${service.id}/update?version=${full.Version.Index}${more}`,
    spec,
  );
  const shown = [service.updateWarning, service.rollbackWarning];
  return (answer?.Warnings ?? []).filter((text) => !shown.includes(text));
}

function useUpkeep({ service }: Props, action: Upkeep): () => Promise<string[]> {
  const [operator] = useState(() => new Operator(send));
  return async () =>
    (await operator.run(action, [service.id])).filter((text) => text !== service.updateWarning);
}

function Scale(props: Props) {
  const { service, full, running, onClose } = props;
  const [text, setText] = useState(String(service.replicas));
  // `Number` alone would turn an empty field into 0.
  const replicas = /^\d{1,5}$/.test(text.trim()) ? Number(text) : undefined;
  const difference = (replicas ?? service.replicas) - service.replicas;
  return (
    <Dialog
      title={`Scale ${service.name}`}
      confirm={replicas === undefined ? "Scale" : `Scale to ${replicas}`}
      missing={replicas === undefined ? "Enter a number of replicas." : ""}
      onClose={onClose}
      onConfirm={() => update(props, scaled(full.Spec, replicas!))}
    >
      <label class="field">
        Replicas
        <input
          type="number"
          min={0}
          max={10_000}
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </label>
      {replicas !== undefined && (
        <p class="plan">
          {difference === 0
            ? "Nothing changes."
            : difference > 0
            ? `${difference} more ${noun(difference)} will start; ${running} run now.`
            : `${-difference} ${noun(difference)} will be stopped and removed; ${running} run now.`}
        </p>
      )}
    </Dialog>
  );
}

function scaled(spec: ServiceSpec, replicas: number): ServiceSpec {
  return { ...spec, Mode: { Replicated: { Replicas: replicas } } };
}

function Stop(props: Props) {
  const { service, running, onClose } = props;
  const stop = useUpkeep(props, "stop");
  return (
    <Dialog
      title={`Stop ${service.name}`}
      confirm="Stop"
      danger
      onClose={onClose}
      onConfirm={stop}
    >
      <p class="plan">
        {running} {noun(running)}{" "}
        will be stopped. The service stays, with its settings and its number of replicas, until you
        start it again.
      </p>
    </Dialog>
  );
}

function Start(props: Props) {
  const { service, full, onClose } = props;
  const start = useUpkeep(props, "start");
  const next = resumedSpec(full.Spec);
  const replicas = next?.Mode?.Replicated?.Replicas;
  return (
    <Dialog
      title={`Start ${service.name}`}
      confirm="Start"
      onClose={onClose}
      onConfirm={start}
    >
      <p class="plan">
        {replicas === undefined ? "Its tasks" : `${replicas} ${noun(replicas)}`}{" "}
        will start{next ? ", as before the stop" : " again"}.
      </p>
    </Dialog>
  );
}

function Restart(props: Props) {
  const { service, full, running, onClose } = props;
  const restart = useUpkeep(props, "restart");
  const isInPlace = restartsInPlace(full.Spec);
  return (
    <Dialog
      title={`Restart ${service.name}`}
      confirm="Restart"
      onClose={onClose}
      onConfirm={() => service.mode.endsWith("job") ? update(props, forced(full.Spec)) : restart()}
    >
      <p class="plan">
        All {running} {noun(running)} will{" "}
        {isInPlace ? "stop and start again" : "be replaced by new ones with the same settings"}, as
        the service's update settings say: {updateSettings(full.Spec)}.
      </p>
      <Warnings of={[service.updateWarning]} />
    </Dialog>
  );
}

function Renew(props: Props) {
  const { service, full, running, onClose } = props;
  const template = full.Spec.TaskTemplate ?? {};
  const Image = withoutDigest(template.ContainerSpec?.Image ?? "");
  const isMajor = useUpdates().get(service.id)?.Updates
    .some(({ Kind, Step }) => Kind === "digest" && Step === "major");
  const next = {
    ...full.Spec,
    TaskTemplate: { ...template, ContainerSpec: { ...template.ContainerSpec, Image } },
  };
  return (
    <Dialog
      title={`Update ${service.name} to the newest ${Image}`}
      confirm="Update"
      onClose={onClose}
      onConfirm={() => update(props, next, "&registryAuthFrom=spec&resolveImage=true")}
    >
      <p class="plan">
        {running} {noun(running)} will be replaced, {updateSettings(full.Spec)}.
      </p>
      <Warnings of={[service.updateWarning, isMajor ? MAJOR_ADVICE : ""]} />
    </Dialog>
  );
}

function RollBack(props: Props) {
  const { service, full, onClose } = props;
  const warnings = useProblems().filter((problem) => isAbout(problem, service))
    .map(({ RollbackWarning }) => RollbackWarning);
  return (
    <Dialog
      title={`Roll ${service.name} back`}
      confirm="Roll back"
      danger
      missing={service.canRollBack ? "" : "The service has no earlier settings."}
      onClose={onClose}
      onConfirm={() => update(props, full.Spec, "&rollback=previous")}
    >
      {full.PreviousSpec && (
        <div class="plan">
          <p>The settings go back to what they were before the last change:</p>
          <SpecDifference from={full.Spec} to={full.PreviousSpec} />
          <Warnings of={[...warnings, service.rollbackWarning]} />
        </div>
      )}
    </Dialog>
  );
}

function Remove({ service, running, onClose }: Props) {
  return (
    <Dialog
      title={`Remove ${service.name}`}
      confirm="Remove"
      danger
      onClose={onClose}
      onConfirm={async () => {
        await send("DELETE", `/api/services/${service.id}`);
        location.hash = "#/services";
      }}
    >
      <p class="plan">
        The service is removed with its settings and its history. {running} {noun(running)}{" "}
        will be stopped{service.ports.length > 0 && `, and ${service.ports.join(", ")} is free`}.
        Volumes, networks and secrets stay.
      </p>
    </Dialog>
  );
}

/** The form's fields: key, label, example, and number of lines. */
const FIELDS: readonly (readonly [keyof SpecFields, string, string, number])[] = [
  ["image", "Image", "nginx:1.27", 1],
  ["env", "Environment, one variable per line", "NAME=value", 5],
  ["ports", "Published ports, one per line", "8080:80/tcp", 2],
  ["mounts", "Mounts, one per line", "data:/var/lib/data", 2],
  ["cpuLimit", "CPU limit of a task", "no limit", 1],
  ["memoryLimit", "Memory limit of a task", "no limit", 1],
  ["schedule", "Schedule, if it runs at set times", "0 3 * * *", 1],
  ["labels", "Labels, one per line", "name=value", 2],
];

interface Typed {
  readonly opened: string;
  readonly text: string;
}

type TypedFields = { readonly [K in keyof SpecFields]?: Typed };

function Change(props: Props) {
  const { service, full, running, onClose } = props;
  // Store only the fields that the user has edited, so that the other fields keep updating when
  // someone else changes the service. `opened` is the value that a field had when the user started
  // editing it.
  const [typed, setTyped] = useState<TypedFields>({});
  const newest = fieldsOf(full.Spec);
  const fields = withTyped(newest, typed);
  const { next, fault } = specWith(full.Spec, fields);
  const same = JSON.stringify(next) === JSON.stringify(full.Spec);
  const replaces = replacesTasks(full.Spec, next);
  const image = next.TaskTemplate?.ContainerSpec?.Image;
  const isNewImage = image !== full.Spec.TaskTemplate?.ContainerSpec?.Image;
  const stack = useApps().find(({ path }) => path === `stack/${service.stack}`);
  const file = stack?.volumes[0] && !stack.kept?.Repo && mayDeploy(stack.name) &&
    currentFile(stack);
  const [wantsSafe, setWantsSafe] = useState(true);
  const isSafe = isNewImage && file && wantsSafe;
  const hasMore = FIELDS.some(([name]) => name !== "image" && fields[name] !== newest[name]);
  const notInFile = isSafe && hasMore
    ? "A safe update from here changes only the image: make the other changes separately."
    : "";
  return (
    <Dialog
      title={`Change ${service.name}`}
      confirm={isSafe ? "Show the plan" : "Update"}
      keepOpen={Boolean(isSafe)}
      wide
      missing={fault || notInFile || (same ? "Nothing is changed yet." : "")}
      onClose={onClose}
      // For a new image name, the manager asks the registry for the current digest, so that all
      // nodes run the same image.
      onConfirm={() =>
        isSafe
          ? draftImages(service.stack, file, [[service.name, image!]])
          : update(props, next, `&registryAuthFrom=spec${isNewImage ? "&resolveImage=true" : ""}`)}
    >
      <Form spec={full.Spec} newest={newest} typed={typed} setTyped={setTyped} />
      {isNewImage && file && (
        <Check
          label="Safe update: write the image into the app's file, and make a checkpoint first"
          value={wantsSafe}
          onChange={setWantsSafe}
        />
      )}
      {!same && !fault && !isSafe && (
        <div class="plan">
          <FieldChanges before={newest} after={fieldsOf(next)} />
          <p class="soft">
            {replaces
              ? `${running} ${noun(running)} will be replaced, ${updateSettings(full.Spec)}.`
              : "No task is replaced."}
          </p>
          {replaces && <Warnings of={[service.updateWarning]} />}
        </div>
      )}
    </Dialog>
  );
}

/** The newest values of the fields, with the user's edits. */
function withTyped(newest: SpecFields, typed: TypedFields): SpecFields {
  const fields = { ...newest };
  for (const [name, , , rows] of FIELDS) {
    const { opened, text } = typed[name] ?? {};
    if (opened === undefined || text === undefined) continue;
    fields[name] = rows > 1 ? mergedLines(newest[name], opened, text) : text;
  }
  return fields;
}

/** If a field is invalid, `fault` says why, and `next` is the unchanged spec. */
function specWith(spec: ServiceSpec, fields: SpecFields): { next: ServiceSpec; fault: string } {
  try {
    return { next: withFields(spec, fields), fault: "" };
  } catch (error) {
    return { next: spec, fault: error instanceof Error ? error.message : String(error) };
  }
}

function replacesTasks(before: ServiceSpec, after: ServiceSpec): boolean {
  const withoutLabels = ({ Labels: _, ...rest }: ServiceSpec) => JSON.stringify(rest);
  return withoutLabels(before) !== withoutLabels(after);
}

function Form(
  { spec, newest, typed, setTyped }: {
    spec: ServiceSpec;
    newest: SpecFields;
    typed: TypedFields;
    setTyped: (typed: TypedFields) => void;
  },
) {
  const { isShown, button } = useValuesShown(spec);
  const hidden = fieldsOf(hiddenSpec(spec));
  return (
    <div class="form">
      {FIELDS.map(([name, label, example, rows]) => {
        if (!isShown && hidden[name] !== newest[name] && !typed[name]) {
          const [title = ""] = label.split(",", 1);
          return (
            <div class="field whole" key={name}>
              {title}: show the values to change them
              <textarea aria-label={title} rows={rows} readOnly value={hidden[name]} />
              <div>{button}</div>
            </div>
          );
        }
        const common = {
          value: typed[name]?.text ?? newest[name],
          placeholder: example,
          ...VERBATIM,
          onInput: (event: { currentTarget: { value: string } }) =>
            setTyped({
              ...typed,
              [name]: {
                opened: typed[name]?.opened ?? newest[name],
                text: event.currentTarget.value,
              },
            }),
        };
        return (
          <label class={`field${rows > 1 || name === "image" ? " whole" : ""}`} key={name}>
            {label}
            {rows > 1 ? <textarea rows={rows} {...common} /> : <input {...common} />}
          </label>
        );
      })}
    </div>
  );
}

/** Shows a line diff for each changed field. */
function FieldChanges({ before, after }: { before: SpecFields; after: SpecFields }) {
  return (
    <ul class="plain diff">
      {FIELDS.filter(([name]) => before[name] !== after[name]).map(([name, label]) => {
        const [old, now] = [before[name].split("\n"), after[name].split("\n")];
        return (
          <li key={name}>
            {label.split(",", 1)[0]}: {old.filter((line) => line !== "" && !now.includes(line))
              .map((line) => <del key={line}>{line}</del>)}{" "}
            {now.filter((line) => line !== "" && !old.includes(line))
              .map((line) => <ins key={line}>{line}</ins>)}
          </li>
        );
      })}
    </ul>
  );
}

const DIALOGS: Readonly<Record<ServiceAction, (props: Props) => preact.JSX.Element>> = {
  change: Change,
  scale: Scale,
  restart: Restart,
  renew: Renew,
  rollback: RollBack,
  stop: Stop,
  start: Start,
  remove: Remove,
};

function noun(n: number): string {
  return Math.abs(n) === 1 ? "task" : "tasks";
}

function updateSettings({ UpdateConfig: config }: ServiceSpec): string {
  const at = config?.Parallelism ?? 1;
  return `${at === 0 ? "all" : at} at a time, ${config?.Order ?? "stop-first"}, on failure ${
    config?.FailureAction ?? "pause"
  }`;
}
