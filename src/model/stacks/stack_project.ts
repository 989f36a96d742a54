/**
 * The variables and small files that belong to a compose file which was sent as text, and so has no
 * folder from which to read them.
 */
import { bool, type Infer, list, obj, opt, str } from "../json.ts";

/**
 * A variable or a file. Answers leave out the value of a secret entry. In a request, an entry
 * without a value keeps the stored one.
 */
const ProjectEntry = obj({ Name: str, Value: opt(str), Secret: opt(bool) });
export type ProjectEntry = Infer<typeof ProjectEntry>;

export const StackProject = obj({ Variables: list(ProjectEntry), Files: list(ProjectEntry) });
export type StackProject = Infer<typeof StackProject>;

export const MAX_PROJECT_KIB = 256;

export const hasEntries = ({ Variables, Files }: StackProject): boolean =>
  Variables.length + Files.length > 0;
