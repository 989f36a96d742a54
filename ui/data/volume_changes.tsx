/** The dialogs that move, copy and remove one volume. */
import { useState } from "preact/hooks";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { send } from "../api.ts";
import { DATA_PAGE, volumePath } from "../backups/paths.ts";
import { backTo, useParameter, useStore } from "../hooks.ts";
import { Dialog } from "../parts/basics.tsx";

const close = () => backTo(DATA_PAGE);
const path = ({ Name: name }: ListedVolume) => volumePath(name);

export function Move({ volume, all }: { volume: ListedVolume; all: readonly ListedVolume[] }) {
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

export function Copies({ volume }: { volume: ListedVolume }) {
  const [count, setCount] = useState(String(volume.CopyPlan?.Count ?? 2));
  const [seconds, setSeconds] = useState(String((volume.CopyPlan?.EveryMs ?? 300_000) / 1_000));
  return (
    <Dialog
      title={`Copies of ${volume.Name}`}
      confirm="Save"
      missing={Number(count) >= 1 && Number(seconds) >= 10
        ? ""
        : "Enter at least 1 machine and 10 seconds."}
      onClose={close}
      onConfirm={() =>
        send("POST", `${path(volume)}/update`, {
          Copies: Number(count),
          EveryMs: Math.round(Number(seconds) * 1_000),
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
        Seconds between copies
        <input
          type="number"
          min="10"
          value={seconds}
          onInput={(event) => setSeconds(event.currentTarget.value)}
        />
      </label>
      <p class="plan">If the machine is lost, the service starts from the newest copy.</p>
    </Dialog>
  );
}

export function Remove({ volume }: { volume: ListedVolume }) {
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
