import type { ListedDomain } from "@/src/features/domains/model/listed_domain.ts";
import { getJson, isOperator, mayDeploy, send } from "../api.ts";
import { backTo, showPage, useLoaded, useStore } from "../hooks.ts";
import { Dialog, Empty, Name, Table, WhenLoaded } from "../parts/basics.tsx";
import { EditDomain, RemoveDomain } from "./domain_changes.tsx";
import { openTo } from "@/src/features/domains/model/open_to.ts";
import { protectionPath } from "@/src/features/domains/model/protection_path.ts";

const PAGE = "#/domains";
const LOOK_EVERY_MS = 5_000;
const SIGNERS = { public: "public", cluster: "of the cluster", own: "your own" } as const;

const CHANGES = { change: "Change…", remove: "Remove…" } as const;

const hostOf = ({ Name: name }: ListedDomain) => name.split("/", 1)[0]!;

/**
 * The page that lists the services' domains. If `asked` is `retry`, the page shows the dialog that
 * orders a new certificate for the host `id`; `add` shows the one for a new domain. `change`,
 * `remove` and `unprotect` act on the domain `id`.
 */
export function Domains({ id, asked }: { readonly id: string; readonly asked: string }) {
  const loaded = useLoaded(
    asked,
    (signal) => getJson<readonly ListedDomain[]>("/api/fleet/domains?unused=true", signal),
    LOOK_EVERY_MS,
  );
  const all = loaded.kind === "there" && mayDeploy() ? loaded.value : undefined;
  const chosen = all?.find(({ Name, CanChange }) => Name === id && CanChange);
  const close = () => backTo(PAGE);
  return (
    <>
      <div class="page-head">
        <h1>Domains</h1>
        {mayDeploy() && (
          <button
            type="button"
            class="primary"
            onClick={() => showPage(`${PAGE}/add`)}
          >
            Add a domain…
          </button>
        )}
      </div>
      <WhenLoaded of={loaded}>
        {(domains) =>
          domains.length === 0
            ? (
              <Empty title="No domains yet">
                Add a name such as photos.example.com to a service, and browsers reach it over
                HTTPS.
              </Empty>
            )
            : <List domains={domains} />}
      </WhenLoaded>
      {asked === "add" && all && <EditDomain all={all} onClose={close} />}
      {asked === "change" && chosen && <EditDomain domain={chosen} all={all!} onClose={close} />}
      {asked === "remove" && chosen && <RemoveDomain domain={chosen} onClose={close} />}
      {asked === "unprotect" && mayDeploy() && (
        <Dialog
          title={`Protection of ${id}`}
          confirm="End protection"
          onClose={close}
          onConfirm={() => send("DELETE", `/api${protectionPath(id)}`)}
        >
          <p class="plan">
            This ends the login and the allowed addresses that the domain has kept. What its compose
            file names stays.
          </p>
        </Dialog>
      )}
      {asked === "retry" && isOperator() && (
        <Dialog
          title={`Certificate of ${id}`}
          confirm="Order now"
          onClose={close}
          onConfirm={() => send("POST", `/api/fleet/domains/${encodeURIComponent(id)}/retry`)}
        >
          <p class="plan">
            A new certificate is ordered at once. Authorities allow only a few failures an hour, so
            mend what is wrong first.
          </p>
        </Dialog>
      )}
    </>
  );
}

function List({ domains }: { readonly domains: readonly ListedDomain[] }) {
  const services = useStore().tables.service;
  return (
    <Table caption="Domains" head={["Domain", "Leads to", "Open to", "Certificate", "", ""]}>
      {domains.map((domain) => {
        const { Name: name, Service, ServiceID, Port, To, Signer, Until = "", Problem } = domain;
        return (
          <tr key={name}>
            <td>
              <Name of={name} />
            </td>
            <td>
              {domain.IsUnused ? `nothing (was ${Service})` : To ??
                (ServiceID ? <a href={`#/service/${ServiceID}`}>{Service}:{Port}</a> : Service)}
            </td>
            <td>{openTo(domain).map((who, i) => <div key={i}>{who}</div>)}</td>
            <td>{Signer && `${SIGNERS[Signer]}, until ${Until.slice(0, 10)}`}</td>
            <td>{Problem && <span class="wrong">{Problem}</span>}</td>
            <td class="actions">
              {domain.CanChange && mayDeploy(services.get(ServiceID)?.stack) &&
                Object.entries(CHANGES).map(([action, label]) => (
                  <button
                    key={action}
                    type="button"
                    onClick={() => showPage(`${PAGE}/${action}/${encodeURIComponent(name)}`)}
                  >
                    {label} <span class="hidden-text">{name}</span>
                  </button>
                ))}
              {mayDeploy() && domain.IsKept && (
                <button
                  type="button"
                  onClick={() => showPage(`${PAGE}/unprotect/${encodeURIComponent(name)}`)}
                >
                  End protection… <span class="hidden-text">{name}</span>
                </button>
              )}
              {isOperator() && Signer && Signer !== "own" && (
                <button
                  type="button"
                  onClick={() => showPage(`${PAGE}/retry/${hostOf(domain)}`)}
                >
                  Order again… <span class="hidden-text">{name}</span>
                </button>
              )}
            </td>
          </tr>
        );
      })}
    </Table>
  );
}
