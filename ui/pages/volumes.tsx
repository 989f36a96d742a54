import { useState } from "preact/hooks";
import type { AsideVolume, ListedVolume } from "../../src/features/volumes/model/volume_list.ts";
import { getJson, isOperator, send } from "../api.ts";
import { ago, bytes } from "../format.ts";
import { backTo, showPage, useLoaded, useNow, useParameter, useStore } from "../hooks.ts";
import { Bar, Dialog, Empty, Name, Table, WhenLoaded } from "../parts/basics.tsx";
import { nameOfAside } from "../../src/features/volumes/model/volume_list.ts";
import { AllBackups, Backups } from "../backups/backups.tsx";
import { Restore } from "../backups/dialogs.tsx";
import { backupsPage, volumePath } from "../backups/paths.ts";
import { Recover } from "../backups/recover.tsx";
import { BackupPlace } from "../backups/repository.tsx";

const PAGE = "#/volumes";
const LOOK_EVERY_MS = 5_000;

interface Answer {
  readonly Volumes: readonly ListedVolume[];
  readonly Aside: readonly AsideVolume[];
  readonly Problems: readonly string[];
}

const close = () => backTo(PAGE);
const keyOf = ({ NodeID, Name: name }: ListedVolume) => `${NodeID}/${encodeURIComponent(name)}`;

interface Props {
  /** A page (`backups`, `saved`) or a dialog (`move`, `copies`, `remove`, `back`, `recover`). */
  readonly asked: string;
  readonly node: string;
  readonly name: string;
}

/** The volumes of services on all nodes, and their backups. */
export function Volumes(props: Props) {
  const { asked, name } = props;
  if (asked === "backups" && isOperator()) return <Backups key={name} name={name} />;
  return asked === "saved" && isOperator() ? <AllBackups /> : <Overview {...props} />;
}

function Overview({ asked, node, name }: Props) {
  const now = useNow(LOOK_EVERY_MS);
  const loaded = useLoaded(
    "volumes",
    (signal) => getJson<Answer>("/api/fleet/volumes", signal),
    LOOK_EVERY_MS,
  );
  return (
    <>
      <div class="page-head">
        <h1>Volumes</h1>
      </div>
      <WhenLoaded of={loaded}>
        {({ Volumes: volumes, Aside, Problems }) => {
          const chosen = volumes.find((row) => row.NodeID === node && row.Name === name);
          return (
            <>
              {Problems.map((problem) => <p class="soft" key={problem}>{problem}</p>)}
              {volumes.length === 0 && Aside.length === 0
                ? (
                  <Empty title="No data yet">
                    Deploy an <a href="#/stacks">app</a> with a volume, and its data appears here.
                  </Empty>
                )
                : <List volumes={volumes} aside={Aside} now={now} />}
              {chosen && isOperator() && asked === "move" && <Move volume={chosen} all={volumes} />}
              {chosen && isOperator() && asked === "copies" && <Copies volume={chosen} />}
              {chosen && isOperator() && asked === "remove" && <Remove volume={chosen} />}
            </>
          );
        }}
      </WhenLoaded>
      {isOperator() && loaded.kind !== "loading" && <BackupPlace />}
      {isOperator() && asked === "recover" && <Recover id={`${node}/${name}`} onClose={close} />}
      {isOperator() && asked === "back" && (
        <Restore
          name={name}
          on={node}
          onClose={() => location.hash.startsWith(`${PAGE}/back/`) && close()}
          onStart={() => showPage(backupsPage(nameOfAside(name)))}
        />
      )}
    </>
  );
}

function List(
  { volumes, aside, now }: {
    volumes: readonly ListedVolume[];
    aside: readonly AsideVolume[];
    now: number;
  },
) {
  return (
    <Table
      caption="Volumes"
      head={["Volume", "Machine", "Size", "Used by", "Copies", "Last backup", "State", ""]}
    >
      {volumes.map((volume) => (
        <tr key={keyOf(volume)}>
          <td>
            <Name of={volume.Name} />
            {volume.Aliases && <span class="soft">({volume.Aliases.join(", ")})</span>}
          </td>
          <td>{volume.Node}</td>
          <td class="number">{volume.Bytes === undefined ? "" : bytes(volume.Bytes)}</td>
          <td>
            {[...new Set([...volume.Tasks, ...volume.Slots ?? []])].map((slot) =>
              volume.Tasks.includes(slot) ? slot : `${slot} (not running)`
            ).join(", ")}
          </td>
          <td>
            {volume.Copies.map(({ Node, At }) => `${Node}, ${ago(Date.parse(At), now)}`).join("; ")}
          </td>
          <td>
            {volume.BackupAt === undefined
              ? "never"
              : `${ago(Date.parse(volume.BackupAt), now)} ago`}
          </td>
          <td>
            <State volume={volume} />
          </td>
          <td class="actions">
            {isOperator() && (
              <a class="button" href={backupsPage(volume.Name)}>
                Backups <span class="hidden-text">of {volume.Name}</span>
              </a>
            )}
            {isOperator() &&
              (["move", "copies", "remove"] as const).filter((action) =>
                action !== "move" || volume.Available
              ).map((action) => (
                <button
                  key={action}
                  type="button"
                  onClick={() => showPage(`${PAGE}/${action}/${keyOf(volume)}`)}
                >
                  {{ move: "Move…", copies: "Copies…", remove: "Remove…" }[action]}{" "}
                  <span class="hidden-text">{volume.Name} on {volume.Node}</span>
                </button>
              ))}
          </td>
        </tr>
      ))}
      {aside.map(({ ID, Node, Bytes }) => (
        <tr key={`${Node} ${ID}`}>
          <td>
            <Name of={ID} />
          </td>
          <td>{Node}</td>
          <td class="number">{bytes(Bytes)}</td>
          <td colSpan={4}>
            {ID.endsWith("@unfinished")
              ? "left by an interrupted transfer"
              : "set aside when other data took its place"}
          </td>
          <td class="actions">
            {isOperator() && !ID.endsWith("@unfinished") && (
              <button
                type="button"
                onClick={() => showPage(`${PAGE}/back/${Node}/${encodeURIComponent(ID)}`)}
              >
                Bring back… <span class="hidden-text">{ID}</span>
              </button>
            )}
          </td>
        </tr>
      ))}
    </Table>
  );
}

function State({ volume }: { volume: ListedVolume }) {
  const { Available, Move: move, Note, CopyProblem, BackupProblem } = volume;
  if (move) {
    const { Bytes = 0, Total = 0, ToName } = move;
    return <Bar value={Bytes} of={Total} tone="busy" label={`is being moved to ${ToName}`} />;
  }
  const lost = volume.Removed
    ? "the machine was removed"
    : volume.Replaced
    ? "the data was replaced by other data"
    : volume.Missing
    ? "the data is missing on the machine"
    : "the machine does not answer";
  const wrong = Available ? Note ?? CopyProblem ?? BackupProblem : lost;
  if (wrong !== undefined) return <span class="wrong">{wrong}</span>;
  return <span class="soft">{volume.Tasks.length > 0 ? "in use" : "not in use"}</span>;
}

const path = ({ Name: name }: ListedVolume) => volumePath(name);

function Move({ volume, all }: { volume: ListedVolume; all: readonly ListedVolume[] }) {
  const [wanted] = useParameter("to");
  const nodes = useStore().list("node").filter(({ id, state }) =>
    id !== volume.NodeID && state === "ready"
  );
  const [to, setTo] = useState(
    nodes.find(({ id }) => id === wanted)?.id ?? nodes[0]?.id ?? "",
  );
  const other = all.find((row) => row.Name === volume.Name && row.NodeID === to);
  return (
    <Dialog
      title={`Move ${volume.Name}`}
      confirm="Move"
      missing={to === "" ? "There is no other machine that is ready." : ""}
      onClose={close}
      onConfirm={() => send("POST", `${path(volume)}/move`, { From: volume.NodeID, To: to })}
    >
      <label class="field">
        To
        <select value={to} onChange={(event) => setTo(event.currentTarget.value)}>
          {nodes.map(({ id, name }) => <option key={id} value={id}>{name}</option>)}
        </select>
      </label>
      <p class="plan">
        {volume.Tasks.length === 0
          ? "No task uses the data. It is copied there."
          : `The data is copied while ${
            volume.Tasks.join(", ")
          } uses it. Then its tasks stop for a moment, and start there.`}
        {other &&
          ` The data of this name on ${other.Node}${
            other.Tasks.length > 0 ? `, used by ${other.Tasks.join(", ")},` : ""
          } is set aside.`}
      </p>
    </Dialog>
  );
}

function Copies({ volume }: { volume: ListedVolume }) {
  const [count, setCount] = useState(String(volume.CopyPlan?.Count ?? 2));
  const [minutes, setMinutes] = useState(String((volume.CopyPlan?.EveryMs ?? 300_000) / 60_000));
  return (
    <Dialog
      title={`Copies of ${volume.Name}`}
      confirm="Save"
      missing={Number(count) >= 1 && Number(minutes) >= 1 ? "" : "Enter numbers from 1."}
      onClose={close}
      onConfirm={() =>
        send("POST", `${path(volume)}/update`, {
          Copies: Number(count),
          EveryMs: Number(minutes) * 60_000,
        })}
    >
      <label class="field">
        Machines with the data
        <input
          type="number"
          min="1"
          max="5"
          value={count}
          onInput={(event) => setCount(event.currentTarget.value)}
        />
      </label>
      <label class="field">
        Minutes between copies
        <input
          type="number"
          min="1"
          value={minutes}
          onInput={(event) => setMinutes(event.currentTarget.value)}
        />
      </label>
      <p class="plan">If the machine is lost, the service starts from the newest copy.</p>
    </Dialog>
  );
}

function Remove({ volume }: { volume: ListedVolume }) {
  const isOnlyRecord = volume.Name.startsWith("/") || volume.Missing || volume.Removed;
  // The API knows a removed node by its name only.
  const node = encodeURIComponent(volume.Removed ? volume.Node : volume.NodeID);
  return (
    <Dialog
      title={`Remove ${volume.Name} on ${volume.Node}`}
      confirm={isOnlyRecord ? "Forget the data" : "Remove the data"}
      danger
      missing={volume.Tasks.length === 0 ? "" : `${volume.Tasks.join(", ")} uses it.`}
      onClose={close}
      onConfirm={() => send("DELETE", `${path(volume)}?node=${node}`)}
    >
      <p class="plan">
        {isOnlyRecord
          ? "The cluster forgets this data. Nothing is deleted on the machine."
          : "The data cannot be brought back, except from a backup."}
      </p>
    </Dialog>
  );
}
