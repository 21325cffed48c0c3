// SPDX-License-Identifier: Apache-2.0
/**
 * Makes a browser ask for a token. On a loopback address no other request does, since it is served
 * without one. The browser then sends the token with all requests to this folder (RFC 7617 §2.2).
 *
 * The paths for OpenID Connect are named here too, and served by sign-in-oidc.ts.
 */

import { type Reply, textReply } from "../../runtime/http/problem.ts";
import type { OidcConfig } from "../../state/config/node/api.ts";
import { includesRole, type Role, roles } from "../../state/documents/roles.ts";
import type { Caller } from "./access.ts";

export const SIGN_IN_PATH = "/sign-in";
export const OIDC_PATH = "/sign-in/oidc";
export const CALLBACK_PATH = "/sign-in/callback";

/** The URL of a path as browsers see it, also behind a proxy. */
export function resolveInConsole({ consoleUrl }: OidcConfig, path: string): string {
  return consoleUrl + path.slice(1);
}

export const findSignInUrl = (config: OidcConfig | null | undefined): string | undefined =>
  config ? resolveInConsole(config, OIDC_PATH) : undefined;

/** `wanted`: the query parameter `role`. The browser asks until the token has it, or the person gives up. */
export function signInReply(caller: Caller, wanted: unknown): Reply {
  const role = roles.find((one) => one === wanted) ?? "read";
  if (caller.name !== "" && includesRole(caller.role, role)) {
    // The browser keeps the fragment, which is the view.
    return { ...textReply("", 303), headers: { location: "./" } };
  }
  const reply = textReply(`${tokenAdvice(role === "read" ? "admin" : role)}\n`, 401);
  return { ...reply, headers: { "www-authenticate": 'Basic realm="azimuth"' } };
}

/** A browser shows it when its question for a password is cancelled. */
export function tokenAdvice(role: Role = "admin"): string {
  return `To get a token, run \`azimuth token add NAME --role ${role}\` on a server. Then load this page again, and give any user name with the token as the password.`;
}
