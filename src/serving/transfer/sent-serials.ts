// SPDX-License-Identifier: Apache-2.0
/**
 * The newest serial of each zone that each client has transferred. For a secondary that answers no
 * query, this is the only sign that it follows. In a cluster it includes what other servers have sent.
 */
import { serialNewer } from "../../dns/zone/serial.ts";

export type SentSerial = readonly [apex: string, client: string, serial: number];

/** Per zone; anybody may be allowed to transfer it. The clients with the oldest entries go first. */
const CLIENTS_MAX = 16;

export class SentSerials {
  readonly #byZone = new Map<string, readonly SentSerial[]>();

  /** Notes a transfer by this server. It replaces a higher serial too, which may be of a removed zone. */
  note(sent: SentSerial): void {
    const [apex, client] = sent;
    const others = this.list(apex).filter(([, other]) => other !== client);
    this.#byZone.set(apex, [sent].concat(others.slice(0, CLIENTS_MAX - 1)));
  }

  /** Notes a transfer by another server, unless the client has got a later version. */
  merge(sent: SentSerial): void {
    const [apex, client, serial] = sent;
    const known = this.list(apex).find(([, other]) => other === client);
    if (known === undefined || serialNewer(serial, known[2])) this.note(sent);
  }

  forget(apex: string): void {
    this.#byZone.delete(apex);
  }

  list(apex: string): readonly SentSerial[] {
    return this.#byZone.get(apex) ?? [];
  }

  /**
   * Returns the newest serial that a secondary may have transferred, or null. It may transfer from
   * any address, as providers do, so only the clients in `foreign` do not count.
   */
  findNewest(apex: string, foreign: ReadonlySet<string>): number | null {
    let newest: number | null = null;
    for (const [, client, serial] of this.list(apex))
      if (!foreign.has(client) && (newest === null || serialNewer(serial, newest))) newest = serial;
    return newest;
  }
}
