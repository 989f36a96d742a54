import { useState } from "preact/hooks";
import type { NetworkRow, ServiceRow } from "@/src/api/ui/rows.ts";
import { isOperator, send } from "../api.ts";
import { backTo, showPage, useStore } from "../hooks.ts";
import { Bar, Dialog, Empty, Name, Table } from "../parts/basics.tsx";
import { ServiceLinks } from "../parts/service_links.tsx";
import { nodeLabel } from "../parts/task_table.tsx";
import type { Store } from "../store.ts";
import { addressesOf } from "../task_counts.ts";
import { Check, Field } from "../parts/field.tsx";

const PAGE = "#/networks";

/** The number of addresses in a subnet that are usable by tasks and nodes; 0 when it is unknown. */
function capacity(subnet: string): number {
  const bits = Number(/\/(\d+)$/.exec(subnet)?.[1] ?? 33);
  return bits > 30 ? 0 : 2 ** (32 - bits) - 3;
}

function usersOf(store: Store, network: NetworkRow): readonly ServiceRow[] {
  return store.list("service").filter(({ ports, hostPorts = [], networks }) =>
    network.ingress ? ports.length > hostPorts.length : networks.includes(network.id)
  );
}

/**
 * The page that lists all networks. `asked` selects the dialog to show: `create` for a new network,
 * or `remove` to remove the network with the given `id`.
 */
export function Networks({ asked, id }: { asked: string; id: string }) {
  const store = useStore();
  const networks = store.list("network");
  const used = addressesOf(store.tables.task.values());
  const removed = asked === "remove" ? store.tables.network.get(id) : undefined;
  return (
    <>
      <div class="page-head">
        <h1>Networks</h1>
        {isOperator() && (
          <button
            type="button"
            class="primary"
            onClick={() => showPage(`${PAGE}/create`)}
          >
            Create a network…
          </button>
        )}
      </div>
      {networks.length === 0
        ? <Empty title="No networks yet">Services on one network find each other by name.</Empty>
        : (
          <Table
            caption="Networks"
            head={[
              "Network",
              "Services",
              "Subnet",
              "Addresses used",
              "Driver",
              "Machines",
              "Kind",
              ...(isOperator() ? [""] : []),
            ]}
          >
            {networks.map((network) => {
              const total = capacity(network.subnet);
              const count = (used.get(network.id) ?? 0) + network.nodes.length;
              return (
                <tr key={network.id}>
                  <td>
                    <Name of={network.name} />
                  </td>
                  <td>
                    <ServiceLinks services={usersOf(store, network)} />
                  </td>
                  <td>
                    <code>{network.subnet}</code>
                  </td>
                  <td>
                    {total > 0 && <Bar value={count} of={total} label={`${count} of ${total}`} />}
                  </td>
                  <td>{network.driver}</td>
                  <td>{network.nodes.map(nodeLabel).join(", ")}</td>
                  <td>
                    {[
                      network.ingress ? "ingress" : "",
                      network.internal ? "internal" : "",
                      network.attachable ? "attachable" : "",
                    ].filter(Boolean).join(", ")}
                  </td>
                  {isOperator() && (
                    <td class="actions">
                      {!network.ingress && (
                        <button
                          type="button"
                          onClick={() => showPage(`${PAGE}/remove/${network.id}`)}
                        >
                          Remove… <span class="hidden-text">{network.name}</span>
                        </button>
                      )}
                    </td>
                  )}
                </tr>
              );
            })}
          </Table>
        )}
      {asked === "create" && isOperator() && <Create />}
      {removed && isOperator() && <Remove network={removed} users={usersOf(store, removed)} />}
    </>
  );
}

const close = () => backTo(PAGE);

function Create() {
  const [name, setName] = useState("");
  const [subnet, setSubnet] = useState("");
  const [choices, setChoices] = useState({ attachable: false, internal: false, encrypted: false });
  return (
    <Dialog
      title="Create a network"
      confirm="Create"
      missing={name === "" ? "Enter a name." : ""}
      onClose={close}
      onConfirm={() =>
        send("POST", "/api/networks/create", {
          Name: name,
          Driver: "overlay",
          Attachable: choices.attachable,
          Internal: choices.internal,
          ...(choices.encrypted ? { Options: { encrypted: "" } } : {}),
          ...(subnet === "" ? {} : { IPAM: { Config: [{ Subnet: subnet }] } }),
        })}
    >
      <Field label="Name" value={name} example="shop" onChange={(text) => setName(text.trim())} />
      <Field
        label="Subnet"
        value={subnet}
        example="chosen by the cluster"
        onChange={(text) => setSubnet(text.trim())}
      />
      {([
        ["attachable", "Containers outside services can join it"],
        ["internal", "Without access to the outside"],
        ["encrypted", "Encrypted between the machines"],
      ] as const).map(([key, label]) => (
        <Check
          key={key}
          label={label}
          value={choices[key]}
          onChange={(value) => setChoices({ ...choices, [key]: value })}
        />
      ))}
    </Dialog>
  );
}

function Remove({ network, users }: { network: NetworkRow; users: readonly ServiceRow[] }) {
  return (
    <Dialog
      title={`Remove ${network.name}`}
      confirm="Remove"
      danger
      missing={users.length === 0
        ? ""
        : `${users.map(({ name }) => name).join(", ")} ${users.length === 1 ? "uses" : "use"} it.`}
      onClose={close}
      onConfirm={() => send("DELETE", `/api/networks/${network.id}`)}
    >
      {users.length === 0 && (
        <p class="plan">No service uses the network. Its subnet becomes free.</p>
      )}
    </Dialog>
  );
}
