/** The dialogs that add, change and remove a domain. The managers check the input. */
import type { ServiceRow } from "@/src/api/ui/rows.ts";
import type { DomainChange, DomainRequest } from "@/src/features/domains/model/domain_change.ts";
import type { ListedDomain } from "@/src/features/domains/model/listed_domain.ts";
import type {
  ListedStack,
  StackVersion,
} from "@/src/features/stacks/overview/listed_stack.model.ts";
import { withOwnLabel } from "@/src/model/labels/own_labels.ts";
import { PROXY_NAME } from "@/src/model/domains/proxy_folder.ts";
import type { StackProject } from "@/src/model/stacks/stack_project.ts";
import { getJson, mayDeploy, send } from "../api.ts";
import { changeService } from "../change_service.ts";
import { draftKeyOf, keepDraft, readDraft } from "../draft.ts";
import { useStore } from "../hooks.ts";
import { Dialog } from "../parts/basics.tsx";
import { Check, Field, useForm } from "../parts/field.tsx";
import { currentFile, useStacks } from "../stack_rows.ts";

const DOMAIN_LABEL = "fleet.domain";
const LOGINS_LABEL = "fleet.domain.logins";

/** A stack gets the change in its compose file, because a deployment would undo a bare label. */
function useChange(service: ServiceRow | undefined) {
  const hasFile = currentFile(useStacks().find((one) => one.name === service?.stack));
  const apply = async (request: Omit<DomainRequest, "ServiceID">) => {
    const body = { ...request, ServiceID: service!.id };
    const change = await send<DomainChange>("POST", "/api/fleet/domains/plan", body);
    const kept = await readCurrentFile(service!.stack);
    return await (kept ? changeFile(service!, change, kept) : changeLabels(service!, change));
  };
  return { apply, review: hasFile && "Review the change" };
}

/** Asks the manager, because the page's list of stacks can lag behind its services. */
async function readCurrentFile(stack: string): Promise<StackVersion | undefined> {
  const stacks = await getJson<ListedStack[]>("/api/fleet/stacks");
  return currentFile({ kept: stacks.find(({ Name }) => Name === stack) });
}

/** Without `domain`, the dialog adds one. */
export function EditDomain({ domain, all, onClose }: {
  domain?: ListedDomain;
  all: readonly ListedDomain[];
  onClose: () => void;
}) {
  const services = useStore().list("service").filter(({ name, stack }) =>
    name !== PROXY_NAME && mayDeploy(stack)
  );
  const before = {
    port: String(domain?.Port ?? ""),
    isPrivate: domain?.Allow?.join() === "private",
  };
  const [form, field] = useForm({
    ...before,
    id: domain?.ServiceID ?? services[0]?.id ?? "",
    name: domain?.Name ?? "",
    wantsLogin: undefined as boolean | undefined,
    user: "",
    password: "",
  });
  const service = services.find(({ id }) => id === form.id);
  const { apply, review } = useChange(service);
  const hasLogin = (domain ? [domain] : all).some(({ ServiceID, HasLogin }) =>
    ServiceID === form.id && HasLogin
  );
  const wantsLogin = form.wantsLogin ?? hasLogin;
  const setsLogin = wantsLogin && (!hasLogin || form.user + form.password !== "");
  const save = () =>
    apply({
      ...(domain && { Former: domain.Name }),
      Name: form.name,
      ...(form.port !== before.port && { Port: form.port }),
      ...(form.isPrivate !== before.isPrivate && { IsPrivate: form.isPrivate }),
      ...(setsLogin && { Login: { Name: form.user, Password: form.password } }),
      EndsLogins: hasLogin && !wantsLogin,
    });
  return (
    <Dialog
      title={domain ? `Change ${domain.Name}` : "Add a domain"}
      confirm={review ?? "Save"}
      missing={service ? "" : "Deploy a service first."}
      onClose={onClose}
      onConfirm={save}
    >
      <Field label="Name" example="photos.example.com" {...field("name")} />
      <label class="field">
        Service
        <select
          value={form.id}
          disabled={domain !== undefined}
          onChange={(event) => field("id").onChange(event.currentTarget.value)}
        >
          {services.map(({ id, name }) => <option key={id} value={id}>{name}</option>)}
        </select>
      </label>
      <Field
        label="Port in the container"
        example="80, or the image's only port"
        {...field("port")}
      />
      <Check label="Only for private addresses, such as your own network" {...field("isPrivate")} />
      <Check
        label="Ask visitors for a name and a password"
        value={wantsLogin}
        onChange={field("wantsLogin").onChange}
      />
      {wantsLogin && (
        <>
          <div class="form">
            <Field label="Login name" example={hasLogin ? "as it is" : "ann"} {...field("user")} />
            <Field label="Password" isSecret {...field("password")} />
          </div>
          <p class="soft">
            A new login replaces the present ones, on all domains of the service. A published port
            stays open without it.
          </p>
        </>
      )}
      {hasLogin && !wantsLogin && (
        <p class="wrong">
          The login ends on all domains of the service.
        </p>
      )}
      <p class="plan">
        Let the name point to a machine, with ports 80 and 443 open. fleet gets the certificate. A
        new name such as photos.lan is only for your local networks.
        {service?.stack &&
          ` If you also deploy ${service.stack} from a file elsewhere, make the change there too.`}
      </p>
    </Dialog>
  );
}

export function RemoveDomain({ domain, onClose }: { domain: ListedDomain; onClose: () => void }) {
  const { apply, review } = useChange(useStore().tables.service.get(domain.ServiceID));
  return (
    <Dialog
      title={`Remove ${domain.Name}`}
      confirm={review ?? "Remove"}
      danger
      onClose={onClose}
      onConfirm={() => apply({ Former: domain.Name })}
    >
      <p class="plan">
        Browsers no longer reach {domain.Service}{" "}
        by this name. The name keeps its login and its allowed addresses until you end its
        protection.
      </p>
    </Dialog>
  );
}

function changeLabels({ id }: ServiceRow, { Domains, Logins }: DomainChange): Promise<string[]> {
  return changeService(id, (spec) => {
    const labels = withOwnLabel(spec.Labels, DOMAIN_LABEL, Domains || undefined);
    const keepsLogins = Domains !== "" && Logins === undefined;
    return { ...spec, Labels: keepsLogins ? labels : withOwnLabel(labels, LOGINS_LABEL, Logins) };
  });
}

async function changeFile({ name, stack }: ServiceRow, change: DomainChange, kept: StackVersion) {
  const { withDomainChange } = await import("../editor/with_domain.ts");
  const { Version: after, Overrides = [] } = kept;
  const key = draftKeyOf(stack, "");
  const service = name.slice(stack.length + 1);
  const path = `/api/fleet/stacks/${stack}/versions/${after}`;
  const draft = readDraft(sessionStorage, key) ??
    { text: (await getJson<{ File: string }>(path)).File, after };
  const project = draft.project ??
    (Overrides.length > 0 ? await getJson<StackProject>(`${path}/project`) : undefined);
  const files = Overrides.map((file) => project?.Files.find(({ Name }) => Name === file));
  const texts = [draft.text, ...files.map((file) => file?.Value ?? "")];
  const [text = "", ...overrides] = withDomainChange(texts, service, change);
  const Files = project?.Files.map((file) => {
    const index = files.indexOf(file);
    return index < 0 || overrides[index] === texts[index + 1]
      ? file
      : { ...file, Value: overrides[index]! };
  });
  keepDraft(sessionStorage, key, {
    ...draft,
    text,
    project: project && { ...project, Files: Files! },
  });
  location.hash = `#/stack/${stack}/edit`;
}
