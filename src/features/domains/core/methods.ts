import type { Handlers } from "@/src/core/control/feature.ts";
import type { SIGNERS } from "../model/certificate.ts";
import type { DashboardCertificate, WebSettings } from "@/src/model/domains/web_settings.ts";
import {
  bringCertificate,
  keepWebKeys,
  planRenewal,
  putCertificate,
  recordFailure,
  removeCertificate,
  retryCertificate,
  updateWeb,
} from "./certificates.ts";
import { recordPorts, type SeenTask } from "./seen_ports.ts";
import { unprotect } from "./unprotect.ts";
import { certifyDashboard, disableDashboard, enableDashboard } from "./dashboard.ts";

interface Methods {
  "dashboard.enable": {
    args: { port?: number | undefined; domain?: string | undefined };
    result: null;
  };
  "dashboard.disable": { args: Record<never, never>; result: null };
  "dashboard.certify": {
    args: { nodeId: string; certificate: DashboardCertificate };
    result: null;
  };
  /** `deployer` is absent for an administrator. */
  "domain.unprotect": {
    args: { name: string; deployer?: { readonly stacks?: readonly string[] } | undefined };
    result: null;
  };
  /** Changes the settings for the cluster's domains. */
  "web.update": {
    args: {
      settings: Partial<
        Pick<
          WebSettings,
          "Email" | "Authority" | "AuthorityRoot" | "DnsHook" | "Config" | "TrustedProxies"
        >
      >;
    };
    result: null;
  };
  /** Records the ports that the leader has seen in the tasks of a service. */
  "web.ports": { args: { id: string; tasks: readonly SeenTask[] }; result: null };
  "web.keep": {
    args: {
      account?: NonNullable<WebSettings["Accounts"]>[number];
      root?: { readonly cert: string; readonly key: string };
      /** The directory URL of a CA that no longer recognizes the cluster's account. */
      lost?: string;
    };
    result: null;
  };
  /** Stores a certificate that the leader has ordered or signed. `name` is the host. */
  "certificate.put": {
    args: {
      name: string;
      signer: typeof SIGNERS[number];
      chain: string;
      key: string;
      until: string;
      renewAt?: string;
    };
    result: null;
  };
  /** Stores a user-supplied certificate. Only another user-supplied certificate can replace it. */
  "certificate.bring": { args: { name: string; chain: string; key: string }; result: null };
  "certificate.failed": {
    /** Without `pause`, nothing was sent to the authority. */
    args: {
      name: string;
      problem: string;
      pause?: { after: "order" | "registration"; until: string };
    };
    result: null;
  };
  "certificate.plan": { args: { name: string; renewAt: string }; result: null };
  "certificate.retry": { args: { name: string }; result: null };
  "certificate.remove": { args: { name: string }; result: null };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const methods: Handlers<keyof Methods> = {
  "dashboard.enable": enableDashboard,
  "dashboard.disable": disableDashboard,
  "dashboard.certify": certifyDashboard,
  "domain.unprotect": unprotect,
  "web.update": updateWeb,
  "web.ports": recordPorts,
  "web.keep": keepWebKeys,
  "certificate.put": putCertificate,
  "certificate.bring": bringCertificate,
  "certificate.failed": recordFailure,
  "certificate.plan": planRenewal,
  "certificate.retry": retryCertificate,
  "certificate.remove": removeCertificate,
};
