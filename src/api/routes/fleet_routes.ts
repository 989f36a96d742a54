import type { Route, RouteFeature } from "./route.ts";
import { addressRoute, nodeRequestRoutes } from "./nodes/node_requests.ts";
import { infoRoutes } from "./cluster/system.ts";
import { fleetNetworkRoutes } from "./networks/networks.ts";
import { fileDataRoutes } from "./services/file_objects.ts";
import { savedLogsRoute } from "./services/logs.ts";
import { policyRoutes } from "./cluster/policy.ts";
import { tokenRoutes } from "./cluster/tokens.ts";
import { uiRoutes } from "./cluster/ui.ts";
import { auditRoutes } from "./cluster/audit.ts";
import { backupRoutes } from "./cluster/backup.ts";
import { doctorRoutes } from "./cluster/doctor.ts";
import { wireguardRoutes } from "./networks/wireguard.ts";

/** The declared routes of the kernel and of `features`. */
export const fleetRoutes = (
  features: readonly RouteFeature[],
): readonly Route[] => [
  ...nodeRequestRoutes("self"),
  addressRoute,
  ...nodeRequestRoutes("nodes/:id"),
  ...infoRoutes,
  ...fleetNetworkRoutes,
  ...wireguardRoutes,
  ...fileDataRoutes("secret"),
  ...fileDataRoutes("config"),
  savedLogsRoute,
  ...policyRoutes,
  ...tokenRoutes,
  ...uiRoutes,
  ...auditRoutes,
  ...backupRoutes,
  ...doctorRoutes,
  ...features.flatMap(({ routes = [] }) => routes),
];
