// SPDX-License-Identifier: Apache-2.0
/**
 * The discovery service of the control thread. It adds the results of lookups (host names and
 * sources of endpoints) to the desired state, and has the necessary lookups run.
 */
import { getCluster } from "../../cluster/access.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { withAddressFilter } from "../../steering/discovery/addresses.ts";
import { type Failure, lookupKey } from "../../steering/discovery/lookups.ts";
import type { FindLookup, Lookup } from "../../steering/discovery/types.ts";
import { type Answers, createAnswers } from "./answers.ts";
import type { Duty } from "./duty.ts";
import type { Expansion } from "./expander.ts";
import type { Running } from "./running.ts";

export interface Discovery extends Service {
  /** Adds a step after the expansion of pools. Its `find` returns only allowed addresses. */
  use(expansion: Expansion): void;
  /**
   * Rebuilds and applies the state, after the inputs of an expansion have changed. `isAwaited`
   * skips the rate limit, because a reply waits for it.
   */
  refresh(isAwaited?: boolean): void;
  /**
   * Returns the served result of a lookup. Unlike the `find` of an expansion, it does not start the
   * lookup.
   */
  readonly find: FindLookup;
  /** Why a lookup fails, even if it never had a result. Null if it works, or was not tried yet. */
  failureOf(lookup: Lookup): Failure | null;
  /** Whether this is a single server, or the one that looks up for its cluster. */
  isWriter(): boolean;
  /** Null on a server without lookups. */
  running(): Promise<Running | null>;
}

export const service = defineService("discovery", (host): Discovery => {
  let running: Running | null = null;
  let loading: Promise<void> | undefined;
  let isStopping = false;
  const answers: Answers = createAnswers(
    host,
    (key) => running?.looker.own(key) ?? null,
    (state) => running?.signed.keep(state) ?? state,
  );
  const { expander } = answers;
  const duty = (): Duty => determineDuty(host, answers);
  let wanted = expander.wanted();

  const loadRunningParts = async (): Promise<void> => {
    const { createRunning } = await import("./running.ts");
    if (!isStopping) running = createRunning(host, answers, duty);
    running?.looker.want(wanted);
  };
  const findServed: FindLookup = (lookup) => expander.found(lookupKey(lookup));

  host.composer.use("lookups", {
    extend: expander.extend,
    preview: expander.preview,
    read(changes) {
      const changed = answers.take(changes);
      running?.looker.stored(changed);
      // `answers` applies them at its own pace.
      return false;
    },
  });

  return {
    use: expander.use,
    refresh: (isAwaited) => answers.apply(true, isAwaited),
    find: (lookup) => withAddressFilter(findServed, expander.state()?.allowAddresses)(lookup),
    failureOf: (lookup) => answers.known(lookupKey(lookup))?.state.failure ?? null,
    isWriter: () => duty() === "leader",
    running: async () => (await loading) ?? running,
    configured(_, { sources = [] }) {
      wanted = expander.wanted();
      if (wanted.size + sources.length + answers.book().lookups.size > 0)
        loading ??= loadRunningParts();
      running?.looker.want(wanted);
    },
    onStore: () => answers.apply(),
    storeLags: () => answers.lags(running?.signed.isLate() === true),
    tick() {
      if (answers.trouble() !== null) {
        answers.take(null);
        if (answers.trouble() === null) running?.looker.stored(null);
      }
      answers.apply();
      if (host.configuration.state.isConfigured && !isStopping) running?.tick();
    },
    warnings: () => running?.warnings() ?? [],
    symptoms: () => running?.symptoms() ?? [],
    reportPart: () => (running === null ? {} : { warnings: running.ownWarnings() }),
    metrics: () => running?.metrics() ?? [],
    stopping() {
      isStopping = true;
      answers.close();
      loading = running?.looker.close();
    },
    close: () => loading,
  };
});

function determineDuty({ services, store, joining }: Host, answers: Answers): Duty {
  const isReadable = store.trouble() === "" && answers.trouble() === null && !joining.isHolding();
  return isReadable ? getCluster(services).effectiveRole() : "alone";
}
