import type { Entries } from "../verb.ts";

export const DOMAIN_NOTES =
  `To add a domain, name it in the compose file with the container's port, and run
fleet up. The label is optional: it puts a login before the service's domains.

  services:
    web:
      x-domains: ["photos.example.com:8000"]
      deploy:
        labels:
          fleet.domain.logins: ann:$$2y$$05$$...

"htpasswd -nB ann" prints the login; in the file, write each $ twice.
"photos.example.com:8000,allow=private" admits only your own networks.
To remove a domain, delete it in the file, and run fleet up. A login or an
allow= that you delete there stays until you type fleet domain unprotect NAME.
For a service without a file: fleet service update --domain, --domain-login.`;

export const DOMAIN: Entries = {
  ls: {
    summary: "List the names under which browsers reach services",
    load: () => import("./ls.ts"),
  },
  unprotect: {
    summary: "End a domain's login and allowed addresses",
    load: () => import("./unprotect.ts"),
  },
  set: {
    summary: "Change who signs certificates, and what the proxy does",
    load: () => import("./set.ts"),
  },
  certificate: {
    summary: "Use a certificate of your own for a domain",
    load: () => import("./certificate.ts"),
  },
  retry: {
    summary: "Order a domain's certificate again now",
    load: () => import("./retry.ts"),
  },
  root: {
    summary: "Print the root for names that no public authority signs",
    load: () => import("./root.ts"),
  },
};
