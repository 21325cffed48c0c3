// SPDX-License-Identifier: Apache-2.0
/**
 * The live page: three static files that get their data from the API. Also the script that measures
 * latencies on pages of the operator.
 *
 * Invariants
 *   W1  The browser runs only these files, and sends data only to this server: the
 *       Content-Security-Policy allows no other server and no inline scripts.
 *   W2  Nothing is loaded from other servers, so that the page works without the Internet.
 *
 * W3C Content Security Policy Level 3.
 */

import type { Reply } from "../http/problem.ts";
import { apiHtml, apiScript, beaconScript, css, html, script } from "./gen/page.ts";

export interface PageRow {
  readonly path: string;
  readonly reply: Reply;
}

const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "img-src data:",
  "form-action 'none'",
  "base-uri 'none'",
  "frame-ancestors 'none'",
].join("; ");

const headers = { "content-security-policy": POLICY, "referrer-policy": "no-referrer" };
const reply = (media: string, body: string): Reply => ({
  status: 200,
  media: `${media}; charset=utf-8`,
  body,
  headers,
});

export const pageRows: readonly PageRow[] = [
  { path: "/", reply: reply("text/html", html) },
  { path: "/api", reply: reply("text/html", apiHtml) },
  { path: "/api.js", reply: reply("text/javascript", apiScript) },
  { path: "/beacon.js", reply: reply("text/javascript", beaconScript) },
  { path: "/page.css", reply: reply("text/css", css) },
  { path: "/page.js", reply: reply("text/javascript", script) },
];
