/** The files in a directory by which the agent tells a later patch what it cannot know. */

/** Is there if something else has changed the current copy. The next patch then compares it all. */
export const distrustMarker = (directory: string): string => `${directory}/distrusted`;
