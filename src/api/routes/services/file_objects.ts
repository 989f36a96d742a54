import type { Context, Hono } from "hono";
import { base64Fault } from "../../../base/base64.ts";
import { FleetError } from "../../../base/errors.ts";
import { STACK_LABEL } from "../../../core/stack/naming.ts";
import { UPDATED_BY_LABEL } from "../../../model/files/file_versions.ts";
import { labels, list, obj, opt, str } from "../../../model/json.ts";
import { ConfigSpec } from "../../../model/files/config.ts";
import { SecretSpec } from "../../../model/files/secret.ts";
import { isKeptConfig } from "../../../model/stacks/stack_version.ts";
import type { Objects } from "../../../model/objects.ts";
import type { Backend } from "../../backend.ts";
import { lookUp, objectOf } from "../lookup.ts";
import { bodyOf, filtersOf, labelMatches, passes, versionOf } from "../query.ts";
import { read } from "../read.ts";
import { type Route, route } from "../route.ts";
import { metaOf } from "../../../model/meta.ts";
import type { Person } from "../../../model/access/person.ts";
import type { View } from "../../../model/view.ts";
import { configFor } from "../../sight/values.ts";

type Kind = "secret" | "config";
const SCHEMA = { secret: SecretSpec, config: ConfigSpec } as const;

/** Returns the object as the API shows it. A config includes its data, but a secret does not. */
function shown(kind: Kind, object: Objects[Kind]): Record<string, unknown> {
  const { Data, ...spec } = object.Spec;
  return {
    ...metaOf(object),
    Spec: {
      ...spec,
      Labels: spec.Labels ?? {},
      ...(kind === "config" ? { Data: Data ?? "" } : {}),
    },
  };
}

const RotateBody = obj({ Data: str, Labels: opt(labels), Except: opt(list(str)) });
const CompareBody = obj({ Data: str });

/**
 * Removes line breaks from the base64 text in `Data`. Invalid base64 is refused with Docker's error
 * message, which Swarmpit relies on: it sends plain text first, and retries with base64 when it
 * sees that message.
 * @throws FleetError invalid
 */
export function withPlainData<T extends { readonly Data?: string | undefined }>(spec: T): T {
  const fault = base64Fault(spec.Data ?? "");
  if (fault !== undefined) {
    throw new FleetError("invalid", `illegal base64 data at input byte ${fault}`);
  }
  const hasLines = spec.Data?.includes("\n") || spec.Data?.includes("\r");
  return hasLines ? { ...spec, Data: spec.Data!.replace(/[\r\n]/g, "") } : spec;
}

/** Routes for secrets or for configs, depending on `kind`. */
export function fileObjectRoutes(
  app: Hono,
  backend: Backend,
  kind: Kind,
  person: Person | undefined,
): void {
  const shownIn = (view: View, object: Objects[Kind]) =>
    shown(kind, kind === "config" ? configFor(person, view, object) : object);
  const base = `/${kind}s`;
  app.get(base, (c) =>
    read(c, backend, (view) => {
      const filters = filtersOf(c, ["id", "name", "names", "label"]);
      // `docker stack rm` filters by label, and must find the config of the stack's history.
      const isShown = ({ Spec }: Objects[Kind]) =>
        filters.has("label") || !isKeptConfig(Spec.Labels);
      return [...view.all(kind)].filter((object) =>
        isShown(object) && passes(object, filters, {
          id: (o, value) => o.ID.startsWith(value),
          name: (o, value) => (o.Spec.Name ?? "").startsWith(value),
          names: (o, value) => o.Spec.Name === value,
          label: (o, value) => labelMatches(o.Spec.Labels, value),
        })
      ).map((object) => shownIn(view, object));
    }));
  app.post(`${base}/create`, async (c) => {
    const spec = withPlainData(await bodyOf(c, SCHEMA[kind], `${kind} spec`));
    const { id } = await backend.call(`${kind}.create`, { spec }, c.req.raw.signal);
    return c.json({ ID: id }, 201);
  });
  app.get(
    `${base}/:id`,
    (c) => read(c, backend, (view) => shownIn(view, lookUp(view, kind, c.req.param("id")))),
  );
  app.post(`${base}/:id/update`, async (c) => {
    const version = versionOf(c, kind);
    const spec = withPlainData(await bodyOf(c, SCHEMA[kind], `${kind} spec`));
    const object = await objectOf(c, backend, kind);
    await backend.call(`${kind}.update`, { id: object.ID, version, spec }, c.req.raw.signal);
    return c.body(null, 200);
  });
  app.delete(`${base}/:id`, async (c) => {
    const object = await objectOf(c, backend, kind);
    await backend.call(`${kind}.remove`, { id: object.ID }, c.req.raw.signal);
    return c.body(null, 204);
  });
}

export const fileDataRoutes = (kind: Kind): readonly Route[] => [
  // This route is a fleet extension: Docker has no way to change the data of a secret or config.
  route(`POST /fleet/${kind}s/:id/rotate`, "Replace the data, and update the services", {
    right: "deploy",
    sight: "view",
    dashboard: "operator",
    query: { version: (c: Context) => versionOf(c, kind) },
    body: [RotateBody, `${kind} version`],
    async serve(c, { backend, query, body, actor }) {
      const { Data, Except = [] } = body;
      const object = await objectOf(c, backend, kind);
      const own = body.Labels ?? object.Spec.Labels;
      // The stack's next deployment must know that its file may be older.
      const isOfStack = own?.[STACK_LABEL] !== undefined && Data !== "";
      const Labels = isOfStack ? { ...own, [UPDATED_BY_LABEL]: actor || "somebody" } : body.Labels;
      const { id, services } = await backend.call(`${kind}.rotate`, {
        id: object.ID,
        version: query.version,
        data: Data,
        ...(Labels ? { labels: Labels } : {}),
        except: Except,
      }, c.req.raw.signal);
      return c.json({ ID: id, Services: services });
    },
  }),
  route(`POST /fleet/${kind}s/:id/compare`, "Compare data with the stored data", {
    right: "deploy",
    sight: "view",
    body: [CompareBody, `${kind} data`],
    async serve(c, { backend, body }) {
      const { Data } = body;
      const { value: object, stale } = await backend.read((view) =>
        lookUp(view, kind, c.req.param("id"))
      );
      if (stale) {
        throw new FleetError(
          "unavailable",
          "this manager may not know the newest version; try again",
        );
      }
      return c.json({ Same: object.Spec.Data === Data });
    },
  }),
];
