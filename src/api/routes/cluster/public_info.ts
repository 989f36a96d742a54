/** The public answer of `GET /fleet/info`. Only a manager has the optional fields. */
interface PublicInfo {
  readonly Version: string;
  readonly LocalNodeState: string;
  readonly NodeID: string;
  readonly ControlAvailable: boolean;
  readonly LeaderID?: string | undefined;
  readonly Nodes?: number | undefined;
  readonly Managers?: number | undefined;
  readonly Voters?: number | undefined;
  readonly ManagersReachable?: number | undefined;
  readonly Tolerance?: string | undefined;
}

export function publicInfo(info: PublicInfo): PublicInfo {
  const { Version, LocalNodeState, NodeID, ControlAvailable } = info;
  const { LeaderID, Nodes, Managers, Voters, ManagersReachable, Tolerance } = info;
  return {
    Version,
    LocalNodeState,
    NodeID,
    ControlAvailable,
    LeaderID,
    Nodes,
    Managers,
    Voters,
    ManagersReachable,
    Tolerance,
  };
}
