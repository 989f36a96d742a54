/** Removes what Docker's API puts before a manager's error message. It is useless to people. */
export const withoutRpcCode = (message: string): string =>
  message.replaceAll(/rpc error: code = \w+ desc = /g, "");
