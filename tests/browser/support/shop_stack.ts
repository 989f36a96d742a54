/** A stack with a secret and a network, for the pages that show them. */
export const STACK = `
services:
  db:
    image: busybox
    command: sleep 1000
    deploy: { replicas: 1 }
    secrets: [token]
    networks: [back]
secrets: { token: { file: ./token } }
networks: { back: }
`;
