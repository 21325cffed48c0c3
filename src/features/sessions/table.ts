// SPDX-License-Identifier: Apache-2.0
/**
 * The sessions of this server. They are in memory and not in the store, so signing in works on a follower,
 * without a majority and on a full disk, and no restore can bring an ended session back.
 *
 * Invariants
 *   role-is-current  A session keeps groups, not a role. The configuration in force gives the role.
 *   ended-for-good   A session that has expired or lost its role is removed, so no later edit revives it.
 *   secret-is-hashed Only the browser has the secret. Lists show an id that gives no access.
 */
import { hash, randomBytes } from "node:crypto";
import type { OidcConfig, Permission } from "../../state/config/node/api.ts";
import { findPermission, type Person } from "./person.ts";

/** Times are UNIX time in milliseconds. */
export interface Session {
  readonly id: string;
  readonly person: Person;
  /** Address of the browser, or of its proxy. */
  readonly from: string;
  readonly startedAtMs: number;
  readonly expiresAtMs: number;
  readonly permission: Permission;
  /** It was started by a link of `azimuth console`, and does not depend on the provider's configuration. */
  readonly isByLink: boolean;
  /** For each alias of the person, the last order to end its sessions that was known at the sign-in. */
  readonly signOutMarks: readonly string[];
}

export type NewSession = Pick<Session, "person" | "from" | "signOutMarks">;

export interface Started {
  readonly secret: string;
  readonly session: Session;
}

export interface SessionTable {
  /** Null turns sign-in by OpenID Connect off. */
  configure(config: OidcConfig | null): void;
  /** Starts a session. Returns null if the person has no role. */
  start(newSession: NewSession): Started | null;
  /** Only an admin can make a link, so its session has that role. */
  startByLink(newSession: NewSession): Started;
  find(secret: string): Session | null;
  /** Oldest first. */
  list(): readonly Session[];
  /** Returns how many have ended. */
  end(shouldEnd: (session: Session) => boolean): number;
}

/** Beyond either limit, the oldest session ends. One person cannot push out the others. */
export const SESSIONS_MAX = { ofPerson: 10, ofServer: 1000 } as const;
/** Too many to guess, so a quick hash without salt is enough. */
export const SECRET_OCTETS = 32;
/** A working day. */
export const LINK_SESSION_HOURS = 8;
const ID_OCTETS = 8;

export function createSessionTable(nowMs: () => number = Date.now): SessionTable {
  /** By the hash of the secret, oldest first. */
  const sessions = new Map<string, Session>();
  let config: OidcConfig | null = null;

  const end: SessionTable["end"] = (shouldEnd) => {
    const before = sessions.size;
    for (const [key, session] of sessions) if (shouldEnd(session)) sessions.delete(key);
    return before - sessions.size;
  };
  const list = (): readonly Session[] => {
    end(({ expiresAtMs }) => expiresAtMs <= nowMs());
    return [...sessions.values()];
  };
  const makeRoom = ({ subject }: Person): void => {
    const all = list();
    const personSessions = all.filter(({ person }) => person.subject === subject);
    if (personSessions.length >= SESSIONS_MAX.ofPerson)
      end((session) => session === personSessions[0]);
    else if (all.length >= SESSIONS_MAX.ofServer) end((session) => session === all[0]);
  };
  const add = (fields: Omit<Session, "id" | "startedAtMs" | "expiresAtMs">, secs: number) => {
    makeRoom(fields.person);

    const id = randomBytes(ID_OCTETS).toString("hex");
    const startedAtMs = nowMs();
    const session = { ...fields, id, startedAtMs, expiresAtMs: startedAtMs + secs * 1000 };

    const secret = randomBytes(SECRET_OCTETS).toString("base64url");
    sessions.set(hash("sha256", secret), session);
    return { secret, session };
  };

  return {
    list,
    end,
    configure(next) {
      if (!hasSameMeaning(config, next)) end(({ isByLink }) => !isByLink);
      config = next;
      if (next === null) return;

      for (const [key, session] of sessions) {
        if (session.isByLink) continue;
        const permission = findPermission(next, session.person);
        const limitMs = session.startedAtMs + next.sessionSecs * 1000;
        const expiresAtMs = Math.min(session.expiresAtMs, limitMs);
        if (permission === null) sessions.delete(key);
        else sessions.set(key, { ...session, permission, expiresAtMs });
      }
    },
    start(newSession) {
      const permission = config && findPermission(config, newSession.person);
      if (config === null || permission === null) return null;
      return add({ ...newSession, permission, isByLink: false }, config.sessionSecs);
    },
    startByLink: (newSession) =>
      add(
        { ...newSession, permission: { role: "admin" }, isByLink: true },
        LINK_SESSION_HOURS * 3600,
      ),
    find(secret) {
      const key = hash("sha256", secret);
      const session = sessions.get(key);
      if (session !== undefined && session.expiresAtMs > nowMs()) return session;

      sessions.delete(key);
      return null;
    },
  };
}

/** Whether groups that were read under one configuration have the same meaning under the other. */
export function hasSameMeaning(before: OidcConfig | null, after: OidcConfig | null): boolean {
  const keys = ["issuer", "clientId", "groupsClaim", "consoleUrl"] as const;
  return keys.every((key) => before?.[key] === after?.[key]);
}
