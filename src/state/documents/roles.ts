// SPDX-License-Identifier: Apache-2.0
/**
 * The roles of API users. Each role includes those before it, so one comparison checks a
 * permission.
 *
 * They are in this folder because `config` and `api` both need them and may not import each other.
 */

/**
 * - verdicts: may send probe verdicts, and nothing else.
 * - read: may see everything.
 * - report: may send the measurements of browsers.
 * - operate: may drain, force states, change zones and reload.
 * - admin: may stop the server.
 */
export const roles = ["verdicts", "read", "report", "operate", "admin"] as const;
export type Role = (typeof roles)[number];

export function includesRole(role: Role, needed: Role): boolean {
  // The exception to the order: verdicts move clients, so `read` and `report` do not include them.
  if (needed === "verdicts") return role === needed || includesRole(role, "operate");
  return roles.indexOf(role) >= roles.indexOf(needed);
}
