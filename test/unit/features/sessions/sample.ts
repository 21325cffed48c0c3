// SPDX-License-Identifier: Apache-2.0

import type { NewSession } from "../../../../src/features/sessions/table.ts";
import type { OidcConfig } from "../../../../src/state/config/node/api.ts";

export const CONFIG: OidcConfig = {
  issuer: "https://id.example.org",
  clientId: "azimuth",
  secretFile: "/secret",
  ca: "",
  scopes: [],
  groupsClaim: "groups",
  groups: [
    { name: "support", role: "read" },
    { name: "shop", role: "operate", rights: [{ zones: ["shop.example"] }] },
    { name: "blog", role: "operate", rights: [{ zones: ["blog.example"] }] },
    { name: "ops", role: "operate" },
  ],
  sessionSecs: 100,
  consoleUrl: "https://ns1.example.org:8443/",
};

export function describeSignIn(subject: string, ...groups: string[]): NewSession {
  const person = { subject, name: subject, aliases: [subject.toLowerCase()], groups };
  return { person, from: "192.0.2.1", signOutMarks: [""] };
}
