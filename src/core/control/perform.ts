import type { ControlContext } from "./context.ts";
import { startContainer, stopContainer } from "./container_places.ts";
import {
  bringCertificate,
  keepWebKeys,
  planRenewal,
  putCertificate,
  recordFailure,
  removeCertificate,
  retryCertificate,
  updateWeb,
} from "../../features/domains/core/certificates.ts";
import { updateCluster } from "./cluster.ts";
import { createFileObject, removeFileObject, updateFileObject } from "./file_objects.ts";
import { rotateFileObject } from "./file_versions.ts";
import { placeImage, putImage, removeImage } from "../../features/images/core/control.ts";
import type { ControlArgs, ControlMethod, ControlResult } from "./methods.ts";
import {
  attachContainer,
  createNetwork,
  detachContainer,
  removeNetwork,
  rotateNetworkKeysNow,
} from "./networks.ts";
import { removeNode, updateNode } from "./nodes.ts";
import { updatePolicy } from "./policy.ts";
import { logIn, logOut } from "../../features/images/core/registries.ts";
import { requestRebalance } from "./rebalance.ts";
import {
  createRepo,
  lookAtRepo,
  recordLook,
  removeRepo,
} from "../../features/repos/core/control.ts";
import { createService, removeService, updateService } from "./services.ts";
import { openTerminal } from "./terminals.ts";
import { setSignOn } from "../../features/accounts/core/sign_on.ts";
import { createToken, revokeToken } from "./tokens.ts";
import {
  createUser,
  createUserToken,
  endUserSessions,
  openUserSession,
  recordTokenUse,
  removeUser,
  removeUserToken,
  setPassword,
  updateUser,
} from "../../features/accounts/core/users.ts";
import {
  planBackups,
  recordPrune,
  removeRepository,
  setRepository,
} from "../../features/volumes/core/control/volume_backups.ts";
import {
  cancelJob,
  endJob,
  progressJob,
} from "../../features/volumes/core/control/volume_job_ends.ts";
import { startJob } from "../../features/volumes/core/control/volume_jobs.ts";
import {
  endTakeOver,
  planCopies,
  recordCopy,
  takeOver,
} from "../../features/volumes/core/control/volume_copies.ts";
import {
  endLoss,
  recordDoubt,
  recordLease,
  releaseWitness,
} from "../../features/volumes/core/control/volume_leases.ts";
import {
  cancelMove,
  endMove,
  moveVolume,
  progressMove,
} from "../../features/volumes/core/control/volume_moves.ts";
import { recordLooks, reportVolumes } from "../../features/volumes/core/control/volume_reports.ts";
import { forgetVolume, resetVolume } from "../../features/volumes/core/control/volumes.ts";

type Handlers = {
  [M in ControlMethod]: (context: ControlContext, args: ControlArgs<M>) => ControlResult<M>;
};

const HANDLERS: Handlers = {
  "service.create": createService,
  "service.update": updateService,
  "service.remove": removeService,
  "node.update": updateNode,
  "node.remove": removeNode,
  "cluster.update": updateCluster,
  "secret.create": (context, args) => createFileObject(context, "secret", args.spec),
  "secret.update": (context, args) => updateFileObject(context, "secret", args),
  "secret.remove": (context, args) => removeFileObject(context, "secret", args.id),
  "secret.rotate": (context, args) => rotateFileObject(context, "secret", args),
  "config.rotate": (context, args) => rotateFileObject(context, "config", args),
  "config.create": (context, args) => createFileObject(context, "config", args.spec),
  "config.update": (context, args) => updateFileObject(context, "config", args),
  "config.remove": (context, args) => removeFileObject(context, "config", args.id),
  "token.create": createToken,
  "token.revoke": revokeToken,
  "policy.update": updatePolicy,
  "rebalance.start": requestRebalance,
  "terminal.open": openTerminal,
  "access.refuse": () => null,
  "network.create": createNetwork,
  "network.rotate-keys": rotateNetworkKeysNow,
  "network.remove": removeNetwork,
  "network.attach": attachContainer,
  "network.detach": detachContainer,
  "network.container-stopped": stopContainer,
  "network.container-started": startContainer,
  "image.put": putImage,
  "image.place": placeImage,
  "image.remove": removeImage,
  "volume.report": reportVolumes,
  "volume.looked": recordLooks,
  "volume.forget": forgetVolume,
  "volume.move": moveVolume,
  "volume.cancel": cancelMove,
  "volume.progress": progressMove,
  "volume.moved": endMove,
  "volume.reset": resetVolume,
  "volume.update": planCopies,
  "volume.copied": recordCopy,
  "volume.take-over": takeOver,
  "volume.taken-over": endTakeOver,
  "volume.lease": recordLease,
  "volume.witness-released": releaseWitness,
  "volume.doubt": recordDoubt,
  "volume.loss-ended": endLoss,
  "repository.set": setRepository,
  "repository.remove": removeRepository,
  "repository.pruned": recordPrune,
  "volume.plan-backups": planBackups,
  "volume.start-job": startJob,
  "volume.job-progress": progressJob,
  "volume.job-ended": endJob,
  "volume.cancel-job": cancelJob,
  "repo.create": createRepo,
  "repo.remove": removeRepo,
  "repo.look": lookAtRepo,
  "repo.looked": recordLook,
  "web.update": updateWeb,
  "web.keep": keepWebKeys,
  "certificate.put": putCertificate,
  "certificate.bring": bringCertificate,
  "certificate.failed": recordFailure,
  "certificate.plan": planRenewal,
  "certificate.retry": retryCertificate,
  "certificate.remove": removeCertificate,
  "user.create": createUser,
  "user.update": updateUser,
  "user.remove": removeUser,
  "user.set-password": setPassword,
  "user.create-token": createUserToken,
  "user.remove-token": removeUserToken,
  "user.token-used": recordTokenUse,
  "user.log-in": openUserSession,
  "user.end-sessions": endUserSessions,
  "sign-on.set": setSignOn,
  "registry.login": logIn,
  "registry.logout": logOut,
};

export function isControlMethod(name: string): name is ControlMethod {
  return Object.hasOwn(HANDLERS, name);
}

/**
 * Performs one control method on the context's transaction.
 * @throws FleetError as the method does
 */
export function perform<M extends ControlMethod>(
  context: ControlContext,
  method: M,
  args: ControlArgs<M>,
): ControlResult<M> {
  return HANDLERS[method](context, args);
}
