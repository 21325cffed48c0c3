// SPDX-License-Identifier: Apache-2.0
/**
 * The roles of API users. Each role includes those before it, so one comparison checks a
 * permission.
 *
 * They are in this folder because `config` and `api` both need them and may not import each other.
 */

/**
 * verdicts: send verdicts, and nothing else. read: see everything. report: send what browsers have measured. operate: drains, forced states,
 * zones, reload. admin: stop the server.
 */
export const roles = ["verdicts", "read", "report", "operate", "admin"] as const;
export type Role = (typeof roles)[number];

/** Whether `role` is enough where `needed` is asked for. */
export function includesRole(role: Role, needed: Role): boolean {
  // Verdicts move clients, so reading does not include them.
  if (needed === "verdicts") return role === needed || includesRole(role, "operate");
  return roles.indexOf(role) >= roles.indexOf(needed);
}
