// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the sessions in step with the configuration, and with orders to end all sessions of a user.
 *
 * Such an order reaches the cluster as a row of the store: a random value, the mark, stored under
 * the user's name. A session remembers the marks of its user's aliases (id, addresses and user
 * names) at the sign-in, and each server ends it when one of them changes. No clocks are compared,
 * and a server that was cut off follows the order when it returns. A survey, which is a question to
 * all servers, then counts the sessions that this mark has ended.
 */

import { randomUUID } from "node:crypto";
import { createCache } from "../../base/common/cache.ts";
import { getCluster } from "../../cluster/access.ts";
import type { Committed } from "../../reconciler/desired/store.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { createTokenCache, readClientSecret } from "../../runtime/net/token-file.ts";
import type { OidcConfig } from "../../state/config/node/api.ts";
import { addSum, type Coverage, type Sums, sumOf } from "../../state/documents/survey.ts";
import { SIGN_OUT_SCOPE } from "../../state/store/sign-out-rows.ts";
import { putText } from "../../state/store/transaction.ts";
import { chooseConsoleUrl, createLinkTable } from "./links.ts";
import type { Person } from "./person.ts";
import { createSessionTable, type Session, type SessionTable, type Started } from "./table.ts";

export interface SessionService extends Service, Pick<SessionTable, "find" | "list" | "end"> {
  /** Null if sign-in is off. */
  config(): OidcConfig | null;
  /** Returns the last valid content of the secret's file. */
  clientSecret(config: OidcConfig): string | Error;
  start(person: Person, from: string): Started | null;
  /** Returns null if the server has no console. */
  createLink(author: string): { readonly url: string; readonly expiresAtMs: number } | null;
  /** Returns null unless the secret is that of a valid link. */
  startByLink(secret: string, from: string): Started | null;
  /**
   * Ends all sessions of a user. Those on this server end even if the cluster cannot be reached.
   */
  signOut(user: string): Promise<SignedOut>;
}

interface SignedOut {
  readonly endedHere: number;
  /** Sessions ended on all servers that `coverage` counts. */
  readonly ended: number;
  readonly coverage?: Coverage;
  /** The outcome of committing the order to the store; null without a cluster. */
  readonly shared: Committed<never> | null;
}

/** Orders whose counts are kept. The survey follows its order within seconds. */
const COUNTED_ORDERS_MAX = 1000;
const ENDED_SUM = "ended";

export const service = defineService("sessions", (host): SessionService => {
  const table = createSessionTable();
  const links = createLinkTable();
  const readSecret = createTokenCache(readClientSecret);
  let config: OidcConfig | null = null;
  // How many sessions each order has ended on this server, oldest order first.
  const endedByMark = createCache<number>(COUNTED_ORDERS_MAX);

  // Passes the present sign-in configuration to the table, and returns it. This also runs at each
  // use, because a server that waits for its first revision has an API, but gets no `configured`
  // call.
  const followConfig = (): OidcConfig | null => {
    const next = host.configuration.state.loaded.node.apiAccess?.oidc ?? null;
    if (next !== config) table.configure(next);
    config = next;
    return next;
  };

  const endByOrder = (session: Session, mark: string): void => {
    table.end((other) => other === session);
    endedByMark.set(mark, (endedByMark.get(mark) ?? 0) + 1);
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
    start: (person, from) => table.start({ person, from, signOutMarks: readMarks(host, person) }),
    createLink(author) {
      const { api } = host.services.statusPart();
      if (!api) return null;

      const { fragment, expiresAtMs } = links.create(author);
      const url = chooseConsoleUrl(host.configuration.state.loaded.node, api.url) + fragment;
      return { url, expiresAtMs };
    },
    startByLink(secret, from) {
      const name = links.take(secret);
      if (name === null) return null;

      const person = { subject: `link ${name}`, name, aliases: [name.toLowerCase()], groups: [] };
      return table.startByLink({ person, from, signOutMarks: readMarks(host, person) });
    },
    onStore(changes) {
      // Null means that any row may have changed.
      if (changes !== null && !changes.some(({ scope }) => scope === SIGN_OUT_SCOPE)) return;

      for (const session of table.list()) {
        const marks = readMarks(host, session.person);
        const newMark = marks.find((mark, index) => mark !== session.signOutMarks[index]);
        if (newMark !== undefined) endByOrder(session, newMark);
      }
    },
    surveyPart(question) {
      if (question.topic !== "sign-out") return null;

      const sums: Sums = new Map();
      addSum(sums, ENDED_SUM, endedByMark.get(question.mark) ?? 0);
      return { sums };
    },
    async signOut(user) {
      const [alias, mark] = [user.toLowerCase(), randomUUID()];
      const userSessions = table.list().filter(({ person }) => person.aliases.includes(alias));
      for (const session of userSessions) endByOrder(session, mark);

      const here = { endedHere: userSessions.length, ended: userSessions.length };
      if (!host.data.node.cluster) return { ...here, shared: null };

      return { ...here, ...(await shareOrder(host, alias, mark)) };
    },
  };
});

async function shareOrder({ store, services }: Host, alias: string, mark: string) {
  const writes = [putText(SIGN_OUT_SCOPE, alias, mark)];
  const shared = await store.commit<never>(() => ({ transaction: { reads: [], writes } }));
  if (shared.kind !== "done") return { shared };

  const survey = await getCluster(services).survey({ topic: "sign-out", mark });
  if (survey === null) return { shared };
  return { shared, ended: sumOf(survey.sums, ENDED_SUM), coverage: survey.coverage };
}

/** Returns the mark of each alias, in their order; "" for an alias that never had an order. */
function readMarks({ store }: Host, { aliases }: Person): string[] {
  return aliases.map((key) => {
    try {
      const value = store.reader.get({ scope: SIGN_OUT_SCOPE, key })?.value;
      return value ? new TextDecoder().decode(value) : "";
    } catch {
      // The store cannot be read. A random mark equals no other, so the session ends rather than
      // miss an order.
      return randomUUID();
    }
  });
}
