// SPDX-License-Identifier: Apache-2.0
/** Reads the name and the groups of a person from the provider's claims, and finds the role of those groups. */
import type { OidcConfig, Permission } from "../../config/node/api.ts";
import { roles } from "../../documents/roles.ts";
import { isPlainText } from "../../planning/forced-order.ts";

export type Claims = Readonly<Record<string, unknown>> & { readonly sub: string };

export interface Person {
  /** The provider's id, which never changes and is never given to somebody else. */
  readonly subject: string;
  /** For logs and lists. */
  readonly name: string;
  /** Null if the claim is missing. */
  readonly groups: readonly string[] | null;
}

/** Characters; OpenID Connect Core §2 allows as many for `sub`. */
export const NAME_MAX = 255;

export function readPerson(claims: Claims, groupsClaim: string): Person {
  // Some providers let people type any address into their profile.
  const email = claims["email_verified"] === true ? claims["email"] : undefined;
  const name = [email, claims["preferred_username"], claims.sub].find(isName);

  const claim = groupsClaim === "email" ? email : claims[groupsClaim];
  const groups = claim === undefined ? null : [claim].flat().filter((g) => typeof g === "string");

  return { subject: claims.sub, name: name ?? "?", groups };
}

function isName(value: unknown): value is string {
  if (typeof value !== "string") return false;
  return value.trim() !== "" && value.length <= NAME_MAX && isPlainText(value);
}

/**
 * The highest role of the person's groups; null without one. Only groups with that role add their rights:
 * `read` in all zones and `operate` in one must not become `operate` in all.
 */
export function findPermission({ groups }: OidcConfig, person: Person): Permission | null {
  const own = groups.filter(({ name }) => person.groups?.includes(name));
  const role = roles.findLast((candidate) => own.some((group) => group.role === candidate));
  if (role === undefined) return null;

  const highest = own.filter((group) => group.role === role);
  if (highest.some(({ rights }) => rights === undefined)) return { role };
  return { role, rights: highest.flatMap(({ rights = [] }) => rights) };
}

/** Groups that a refusal names. */
const SHOWN_GROUPS_MAX = 20;

/** For the person and the log. It shows the groups, since their form is the usual mistake. */
export function explainNoRole({ groupsClaim }: OidcConfig, { name, groups }: Person): string {
  if (groups === null) {
    return `${name} has no role, because the provider sent no claim "${groupsClaim}". Check the user's groups there, and scopes and groupsClaim in node.apiAccess.oidc.`;
  }

  const shown = groups.slice(0, SHOWN_GROUPS_MAX).map((group) => JSON.stringify(group));
  if (groups.length > shown.length) shown.push(`${groups.length - shown.length} more`);
  return `${name} has no role. The provider sent these groups: ${shown.join(", ") || "none"}. Ask an admin for a group that is in node.apiAccess.oidc.groups.`;
}
