// SPDX-License-Identifier: Apache-2.0
/**
 * Measures the time that a stream thread (TCP, TLS, HTTPS) spends on each client, and charges it
 * against that client's time limit (src/serving/answer/limit-time.ts).
 *
 * The measure is the synchronous work of one turn on the monotonic clock. The clock of the thread's
 * processor time would leave out the time of other processes, but Linux advances it in steps of 4
 * ms: of forty turns of 100 µs one would be charged 4 ms, and the others nothing. So on a busy
 * machine a turn costs more than its work.
 *
 * Included are new connections, TLS handshakes (from the ClientHello to the first flight of the
 * server, which has the signature, and the end), queries with their answers, HTTP requests, and
 * messages of transfers. Work below JavaScript is not: decryption of records, HTTP/2 frames, a
 * second ClientHello.
 *
 * Invariants
 *   W1  Spans do not nest: each moment is charged once, to one client.
 *   W2  A client over its limit is refused before any work is done for it: no handshake, no
 *       parsing.
 */

import { COUNTER_STREAM_MICROS } from "../../../base/layout/gen/counters.ts";
import { monotonicMs } from "../../../base/system/clock.ts";
import { createLimiter, PASS } from "../../../serving/answer/limit.ts";
import { chargeTime, isTimeLimited, limitTime } from "../../../serving/answer/limit-time.ts";
import { createSettings, observeSettings } from "../../../serving/answer/settings.ts";

/** The client that is charged, with its address in the format of a packet slot. */
export interface Payer {
  readonly client: Uint8Array;
  readonly family: number;
}

export interface StreamTime {
  /** Whether the client is within its limit. A refusal is counted. */
  may(payer: Payer): boolean;
  /** Starts a measurement, and returns the `since` for `end`. */
  begin(): number;
  /** Charges the time elapsed to the client. */
  end(payer: Payer, since: number): void;
}

/** `limits` are the buckets of all readers, `settings` those of the node. */
export function createStreamTime(
  settings: Int32Array,
  limits: Int32Array,
  counters: Float64Array,
): StreamTime {
  const observedSettings = createSettings(settings);
  const limiter = createLimiter(limits);
  return {
    may({ client, family }) {
      observeSettings(observedSettings);
      if (!isTimeLimited(observedSettings)) return true;
      return limitTime(limiter, observedSettings, counters, client, family, monotonicMs()) === PASS;
    },
    begin: () => performance.now(),
    end({ client, family }, since) {
      if (!isTimeLimited(observedSettings)) return;
      const micros = Math.ceil((performance.now() - since) * 1000);
      if (!chargeTime(limiter, observedSettings, client, family, monotonicMs(), micros)) return;
      counters[COUNTER_STREAM_MICROS] = counters[COUNTER_STREAM_MICROS]! + micros;
    },
  };
}
