/**
 * Seals the deployments of a clone. Its compose file is the original's, with the original's names,
 * paths and ports, so the plan seals what the file asks for before it compares anything.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { DesiredStack, NetworkRequest } from "@/src/core/stack/convert/desired.ts";
import { mountsOf, pathOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { whyNotSealable } from "@/src/core/stack/seal/host_needs.ts";
import { sealStack } from "@/src/core/stack/seal/seal.ts";
import { specOf } from "@/src/model/networks/create_request.ts";
import type { NetworkSpec } from "@/src/model/networks/network.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import {
  checkIsNoClone,
  type Clone,
  cloneOf,
  ownDataName,
  removedClone,
} from "@/src/model/stacks/clone.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import type { View } from "@/src/model/view.ts";
import type { PlacedPaths } from "../../project_files/core/place_paths.ts";
import type { StackData } from "../../records/model/stack.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { IMAGE_LABEL } from "@/src/core/stack/naming.ts";
import { clusterReference } from "@/src/model/images/cluster_image.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { currentVersion } from "../../versions/core/history.ts";

/** What a request asks for. */
export interface Asked {
  readonly objects: DesiredStack;
  readonly paths: PlacedPaths;
  /** The data of secrets and configs that a client has sent, by `secret NAME` or `config NAME`. */
  readonly contents: Readonly<Record<string, string>> | undefined;
}

/**
 * Returns `asked` itself for a stack that is no clone.
 * @throws FleetError forbidden, conflict for a service or a kind of request that a clone cannot have
 */
export function maybeSealed(view: View, request: DeployRequest, asked: Asked): Asked {
  const { objects, paths, contents } = asked;
  const clone = cloneOf(view, objects.name);
  if (!clone && request.Folder?.IsOfClone) throw removedClone(objects.name);
  if (!clone) return asked;
  if (request.Repo) checkIsNoClone(view, clone.Name, "follows no repository");
  if (request.Takeover) checkIsNoClone(view, clone.Name, "takes over no project of Compose");
  checkServices(clone, objects.services, request);
  // A secret with a fixed name is the original's, and a deployment would replace its data.
  const fileNames = new Map(
    objects.files.map(({ kind, name }) => [`${kind} ${name}`, ownDataName(clone, name)]),
  );
  const sealed = sealStack(view, clone, {
    services: objects.services.map((spec) => withFileNames(spec, fileNames))
      .map((spec) => withOriginalBuild(view, clone, request, spec)),
    networks: objects.networks.map((network) => specOf(network as Parameters<typeof specOf>[0])),
  });
  const isMounted = (name: string): boolean =>
    sealed.services.flatMap(mountsOf).some(({ Source }) => Source === name);
  return {
    objects: {
      name: objects.name,
      services: sealed.services,
      networks: sealed.networks.map(requestFor),
      externalNetworks: [],
      externalVolumes: objects.externalVolumes.filter(({ name }) => isMounted(name)),
      files: objects.files.map((file) => ({ ...file, name: ownDataName(clone, file.name) })),
    },
    paths: {
      ...paths,
      data: paths.data.flatMap((entry) => asMounted(entry, sealed.services)),
      notes: [...paths.notes, ...sealed.notes],
    },
    contents: contents && withFileKeys(contents, fileNames),
  };
}

function checkServices(clone: Clone, specs: readonly ServiceSpec[], { Run }: DeployRequest): void {
  const leftOut = (clone.Without ?? []).map((key) => stackService(clone.Name, key));
  for (const spec of specs) {
    const { Name = "" } = spec;
    const isStarted = !Run || Name === stackService(clone.Name, Run.Service);
    const why = isStarted && !leftOut.includes(Name) ? whyNotSealable(spec) : undefined;
    if (why === undefined) continue;
    const key = Name.slice(clone.Name.length + 1);
    throw new FleetError(
      "forbidden",
      `service ${key} ${why}, so the clone ${clone.Name} could reach past its seal: remove that setting, or leave the service out of the clone's file`,
    );
  }
}

/**
 * An image that a stack builds is named after the stack. A clone keeps the original's image until it
 * has built its own.
 */
function withOriginalBuild(
  view: View,
  clone: Clone,
  { Folder }: DeployRequest,
  spec: ServiceSpec,
): ServiceSpec {
  const label = spec.Labels?.[IMAGE_LABEL] ?? "";
  const ownPrefix = `${clusterReference(clone.Name)}/`;
  const isBuiltNow = [spec.Name, taggedImage(label)].some((key) => Folder?.Built?.[key ?? ""]);
  if (!label.startsWith(ownPrefix) || isBuiltNow) return spec;
  const original = `${clusterReference(clone.Of)}/${label.slice(ownPrefix.length)}`;
  const ran = currentVersion(view, clone.Name)?.Parts?.Services.find(({ Name }) =>
    Name === spec.Name
  );
  if (!ran || withoutDigest(ran.Image) !== taggedImage(original)) return spec;
  // The digest keeps the original's later builds out of the clone.
  const ContainerSpec = { ...spec.TaskTemplate?.ContainerSpec, Image: ran.Image };
  return {
    ...spec,
    Labels: { ...spec.Labels, [IMAGE_LABEL]: original },
    TaskTemplate: { ...spec.TaskTemplate, ContainerSpec },
  };
}

type FileNames = ReadonlyMap<string, string>;

function withFileNames(spec: ServiceSpec, names: FileNames): ServiceSpec {
  const container = spec.TaskTemplate?.ContainerSpec ?? {};
  const Secrets = container.Secrets?.map(({ SecretName = "", ...use }) => (
    { ...use, SecretName: names.get(`secret ${SecretName}`) ?? SecretName }
  ));
  const Configs = container.Configs?.map(({ ConfigName = "", ...use }) => (
    { ...use, ConfigName: names.get(`config ${ConfigName}`) ?? ConfigName }
  ));
  const ContainerSpec = { ...container, ...(Secrets && { Secrets }), ...(Configs && { Configs }) };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

function withFileKeys(contents: NonNullable<Asked["contents"]>, names: FileNames) {
  return Object.fromEntries(
    Object.entries(contents).map(([key, data]) => {
      const [kind] = key.split(" ");
      return [names.has(key) ? `${kind} ${names.get(key)}` : key, data];
    }),
  );
}

function requestFor({ Name = "", Labels = {}, Driver, ...flags }: NetworkSpec): NetworkRequest {
  return {
    Name,
    Driver: "overlay",
    Internal: flags.Internal ?? false,
    Attachable: flags.Attachable ?? false,
    ...(Driver?.Options && { Options: Driver.Options }),
    Labels,
  };
}

/** The entry of the stack's list of data, with the folder that the sealed service mounts. */
function asMounted(entry: StackData, services: readonly ServiceSpec[]): StackData[] {
  const spec = services.find(({ Name }) => Name === entry.Service) ?? {};
  const Source = mountsOf(spec).find((mount) => pathOf(mount) === entry.Target)?.Source;
  if (Source === undefined) return [];
  if (Source === entry.Source) return [entry];
  const { Service, Target, Path } = entry;
  return Path === undefined ? [] : [{ Service, Target, Source, Path }];
}
