/**
 * Sentences about a project whose files lack an edit that was made in the cluster, for example in
 * the dashboard.
 */
import type { Origin } from "../../versions/model/origin.ts";

/** A service whose files name an older image than the one that it has got in the cluster. */
export interface ImageBehind {
  readonly Service: string;
  /** The image that the files name. */
  readonly Image: string;
  /** The newer image, which has last run on the service's data. */
  readonly Ran: string;
  /** The person who has given the service the newer image. */
  readonly Author: string;
}

export const behindSentence = ({ Service, Image, Ran, Author }: ImageBehind): string =>
  `${Author} has given ${Service} the image ${Ran}, and the files still name the older ${Image}`;

/**
 * Reminds a person who edits a stack in the cluster that its own files stay as they are. Undefined
 * if the stack comes from no repository and no folder.
 */
export function originText({ Repo, Folder }: Origin): string | undefined {
  if (Repo) return `This does not change the repository ${Repo}: commit it there too.`;
  return Folder &&
    `This does not change the files in ${Folder}: fleet up there offers to write it into them.`;
}
