// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the sessions in step with the configuration, and with orders to end all sessions of a user.
 *
 * Such an order reaches the cluster as a row of the store: a random mark under the user's name. Each server
 * ends the sessions that began under another mark. No clocks are compared, and a server that was cut off
 * follows the order when it returns.
 */
import { randomUUID } from "node:crypto";
import type { OidcConfig } from "../../config/node/api.ts";
import { createTokens, readClientSecret } from "../../net/token-file.ts";
import type { Committed } from "../../runtime-config/store.ts";
import { defineService, type Host, type Service } from "../../service-host/service.ts";
import { putText } from "../../store/transaction.ts";
import type { Person } from "./person.ts";
import { createSessionTable, type SessionTable } from "./table.ts";

export const SIGN_OUT_SCOPE = "sign-outs";

export interface SessionService extends Service, Pick<SessionTable, "find" | "list" | "end"> {
  /** Null if sign-in is off. */
  config(): OidcConfig | null;
  /** The last good content of the file. */
  clientSecret(config: OidcConfig): string | Error;
  start(person: Person, from: string): ReturnType<SessionTable["start"]>;
  /** `shared` is null without a cluster. The sessions on this server end in any case. */
  signOut(user: string): Promise<{ endedHere: number; shared: Committed<never> | null }>;
}

export const service = defineService("sessions", (host): SessionService => {
  const table = createSessionTable();
  const readSecret = createTokens(readClientSecret);
  let config: OidcConfig | null = null;

  // Also at each use: a server that waits for its first revision has an API, but gets no `configured`.
  const followConfig = (): OidcConfig | null => {
    const next = host.configuration.state.loaded.node.apiAccess?.oidc ?? null;
    if (next !== config) table.configure(next);
    config = next;
    return next;
  };

  return {
    config: followConfig,
    configured() {
      // The secret is read now, so that a good one is known if its file breaks later.
      const file = followConfig()?.secretFile;
      if (file !== undefined) readSecret(file);
    },
    clientSecret: ({ secretFile }) => readSecret(secretFile),
    find: table.find,
    list: table.list,
    end: table.end,
    start: (person, from) => table.start({ person, from, signOutMark: readMark(host, person) }),
    onStore(changes) {
      if (changes !== null && !changes.some(({ scope }) => scope === SIGN_OUT_SCOPE)) return;
      table.end(({ person, signOutMark }) => readMark(host, person) !== signOutMark);
    },
    async signOut(user) {
      const key = user.toLowerCase();
      const endedHere = table.end(({ person }) => person.name.toLowerCase() === key);
      if (!host.data.node.cluster) return { endedHere, shared: null };

      const writes = [putText(SIGN_OUT_SCOPE, key, randomUUID())];
      const shared = await host.store.commit<never>(() => ({ transaction: { reads: [], writes } }));
      return { endedHere, shared };
    },
  };
});

function readMark({ store }: Host, { name }: Person): string {
  try {
    const value = store.reader.get({ scope: SIGN_OUT_SCOPE, key: name.toLowerCase() })?.value;
    return value ? new TextDecoder().decode(value) : "";
  } catch {
    // It equals no other mark, so the session ends rather than miss an order.
    return randomUUID();
  }
}
