/** A stack's data as clients see it. */

/** A volume or folder that a service finds again after `fleet down`. */
export interface KeptData {
  readonly Name: string;
  readonly NodeID: string;
  readonly Node: string;
  readonly IsMissing?: boolean;
  /** In a stack's `UsedData`: another stack or service that uses the data, even if it is down. */
  readonly OtherApp?: string;
  /** In a stack's `UsedData`: set for an anonymous volume of one of its services. */
  readonly IsAnonymous?: boolean;
}
