// SPDX-License-Identifier: Apache-2.0
/** A person who signs in, and the role of that person's groups. */
import type { OidcConfig, Permission } from "../../state/config/node/api.ts";
import { roles } from "../../state/documents/roles.ts";

export interface Person {
  /** The provider's id, which never changes and is never given to somebody else. */
  readonly subject: string;
  /** For logs and lists. */
  readonly name: string;
  /** Subject, addresses and user names, in lower case. They only end sessions, so unverified ones count too. */
  readonly aliases: readonly string[];
  /** Null if the claim is missing. */
  readonly groups: readonly string[] | null;
  /** Why `groups` is null, and the remedy, without the last full stop. */
  readonly whyNoGroups?: string;
}

/** Characters; OpenID Connect Core §2 allows as many for `sub`. */
export const NAME_MAX = 255;

/**
 * The highest role of the person's groups; null without one. Only groups with that role add their rights:
 * `read` in all zones and `operate` in one must not become `operate` in all.
 */
export function findPermission({ groups }: OidcConfig, person: Person): Permission | null {
  const memberships = groups.filter(({ name }) => person.groups?.includes(name));
  const role = roles.findLast((candidate) => memberships.some((group) => group.role === candidate));
  if (role === undefined) return null;

  const highest = memberships.filter((group) => group.role === role);
  if (highest.some(({ rights }) => rights === undefined)) return { role };
  return { role, rights: highest.flatMap(({ rights = [] }) => rights) };
}

const SHOWN_GROUPS_MAX = 20;

/** For the person and the log. It shows the groups, since their form is the usual mistake. */
export function explainNoRole({ name, groups, whyNoGroups }: Person): string {
  if (groups === null) return `${name} has no role, because ${whyNoGroups}.`;

  const shown = groups.slice(0, SHOWN_GROUPS_MAX).map((group) => JSON.stringify(group));
  if (groups.length > shown.length) shown.push(`${groups.length - shown.length} more`);
  return `${name} has no role. The provider sent these groups: ${shown.join(", ") || "none"}. Ask an admin for a group that is in node.apiAccess.oidc.groups.`;
}
