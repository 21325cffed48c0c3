// SPDX-License-Identifier: Apache-2.0
/**
 * The route /sign-in makes a browser prompt for a token. The console's own files do not, since they
 * are served without one. The browser then sends the token with all requests below the same path
 * (RFC 7617 §2.2).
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

/**
 * `requestedRole` is the query parameter `role`. The browser prompts until the token has that role,
 * or the user gives up.
 */
export function signInReply(caller: Caller, requestedRole: unknown): Reply {
  const role = roles.find((candidate) => candidate === requestedRole) ?? "read";
  if (caller.name !== "" && includesRole(caller.role, role)) {
    // The browser keeps the URL's fragment, which selects the view of the console.
    return { ...textReply("", 303), headers: { location: "./" } };
  }

  const reply = textReply(`${tokenAdvice(role === "read" ? "admin" : role)}\n`, 401);
  return { ...reply, headers: { "www-authenticate": 'Basic realm="azimuth"' } };
}

/** A browser shows this text when its password prompt is cancelled. */
export function tokenAdvice(role: Role = "admin"): string {
  return `To get a token, run \`azimuth token add NAME --role ${role}\` on a server. Then load this page again, and give any user name with the token as the password.`;
}
