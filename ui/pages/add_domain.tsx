import type { ServiceRow } from "@/src/api/ui/rows.ts";
import type { ListedDomain } from "@/src/features/domains/model/listed_domain.ts";
import type { StackVersion } from "@/src/features/stacks/overview/listed_stack.model.ts";
import { ownLabel, withOwnLabel } from "@/src/model/labels/own_labels.ts";
import { PROXY_NAME } from "@/src/model/domains/proxy_folder.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import type { StackProject } from "@/src/model/stacks/stack_project.ts";
import { getJson, mayDeploy } from "../api.ts";
import { changeService } from "../change_service.ts";
import { draftKeyOf, keepDraft, readDraft } from "../draft.ts";
import { useStore } from "../hooks.ts";
import { Dialog } from "../parts/basics.tsx";
import { Check, Field, useForm } from "../parts/field.tsx";
import { currentFile, useStacks } from "../stack_rows.ts";

const DOMAIN_LABEL = "fleet.domain";

/** A stack gets the domain in its compose file, because a deployment would remove a bare label. */
export function AddDomain(
  { domains, onClose }: { domains: readonly ListedDomain[]; onClose: () => void },
) {
  const store = useStore();
  const services = store.list("service").filter(({ name, stack }) =>
    name !== PROXY_NAME && mayDeploy(stack)
  );
  const [form, field] = useForm({
    id: services[0]?.id ?? "",
    name: "",
    port: "",
    isPrivate: false,
  });
  const service = services.find(({ id }) => id === form.id);
  const name = form.name.trim().replace(/^https?:\/\/|\/$/g, "");
  const domain = [name, form.port.trim()].filter(Boolean).join(":") +
    (form.isPrivate ? ",allow=private" : "");
  const kept = currentFile(useStacks().find((one) => one.name === service?.stack));
  return (
    <Dialog
      title="Add a domain"
      confirm={kept ? "Review the change" : "Add"}
      missing={!service
        ? "Deploy a service first."
        : !name
        ? "Enter a name."
        : obstacle(service, domain, domains)}
      onClose={onClose}
      onConfirm={() =>
        kept ? addToFile(service!, domain, kept) : changeService(form.id, (spec) => {
          const all = `${ownLabel(spec.Labels, DOMAIN_LABEL) ?? ""} ${domain}`.trim();
          return { ...spec, Labels: withOwnLabel(spec.Labels, DOMAIN_LABEL, all) };
        })}
    >
      <Field label="Name" example="photos.example.com" {...field("name")} />
      <label class="field">
        Service
        <select
          value={form.id}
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
      <p class="plan">
        Let the name point to a machine, with ports 80 and 443 open. fleet gets the certificate. A
        new name such as photos.lan is only for your local networks.
        {service?.stack &&
          ` If you also deploy ${service.stack} from a file elsewhere, add the label ${DOMAIN_LABEL} there too.`}
      </p>
    </Dialog>
  );
}

function obstacle({ id, name, labels }: ServiceRow, domain: string, all: readonly ListedDomain[]) {
  if (labels[REPO_LABEL]) {
    return `${name} comes from Git: commit "${DOMAIN_LABEL}: ${domain}" under its deploy.labels.`;
  }
  return ownLabel(labels, DOMAIN_LABEL) === undefined &&
      all.some(({ ServiceID }) => ServiceID === id)
    ? `${name} has its domains from labels for Traefik: add the name to their rule.`
    : "";
}

async function addToFile({ name, stack }: ServiceRow, domain: string, kept: StackVersion) {
  const { fileWithDomains, withDomain } = await import("../editor/with_domain.ts");
  const { Version: after, Overrides = [] } = kept;
  const [key, service] = [draftKeyOf(stack, ""), name.slice(stack.length + 1)];
  const path = `/api/fleet/stacks/${stack}/versions/${after}`;
  const draft = readDraft(sessionStorage, key) ??
    { text: (await getJson<{ File: string }>(path)).File, after };
  const project = draft.project ??
    (Overrides.length > 0 ? await getJson<StackProject>(`${path}/project`) : undefined);
  const files = Overrides.map((file) => project?.Files.find(({ Name }) => Name === file));
  const texts = [draft.text, ...files.map((file) => file?.Value ?? "")];
  const index = fileWithDomains(texts, service);
  const text = withDomain(texts[index]!, service, domain);
  const Files = project?.Files.map((one) =>
    one === files[index - 1] ? { ...one, Value: text } : one
  );
  const change = index === 0 ? { text } : { project: { ...project!, Files: Files! } };
  keepDraft(sessionStorage, key, { ...draft, ...change });
  location.hash = `#/stack/${stack}/edit`;
}
