export const CHANNEL_KINDS = [
  "ntfy",
  "gotify",
  "slack",
  "discord",
  "telegram",
  "email",
  "webhook",
  "ping",
] as const;
export type ChannelKind = typeof CHANNEL_KINDS[number];

export const SETTINGS = ["URL", "User", "Token", "From", "To"] as const;
export type Setting = typeof SETTINGS[number];

interface Field {
  readonly label: string;
  readonly example?: string;
  readonly optional?: true;
}

type Form = { readonly title: string } & { readonly [S in Setting]?: Field };

const address = (example: string): Field => ({ label: "Address", example });

/** The settings of each kind. The API's check, the prompts and the dashboard's form read this. */
export const FORMS: Readonly<Record<ChannelKind, Form>> = {
  ntfy: {
    title: "ntfy",
    URL: address("https://ntfy.sh/TOPIC"),
    Token: { label: "Access token", optional: true },
  },
  gotify: {
    title: "Gotify",
    URL: address("https://gotify.example.com"),
    Token: { label: "Application token" },
  },
  slack: { title: "Slack", URL: address("https://hooks.slack.com/services/…") },
  discord: { title: "Discord", URL: address("https://discord.com/api/webhooks/…") },
  telegram: {
    title: "Telegram",
    URL: { ...address("https://api.telegram.org"), optional: true },
    Token: { label: "Bot token" },
    To: { label: "Chat id", example: "-1001234567890" },
  },
  email: {
    title: "E-mail",
    URL: address("smtp://mail.example.com:587"),
    User: { label: "User name", optional: true },
    Token: { label: "Password", optional: true },
    From: { label: "Sender", example: "fleet@example.com" },
    To: { label: "Recipients", example: "ann@example.com,bob@example.com" },
  },
  webhook: {
    title: "Signed webhook",
    URL: address("https://example.com/hook"),
    Token: { label: "Signing secret", optional: true },
  },
  ping: { title: "Regular ping", URL: address("https://hc-ping.com/…") },
};
