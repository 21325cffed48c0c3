// SPDX-License-Identifier: Apache-2.0
/** Compares the serials of a zone's notified secondaries with that which this server serves. */
import { nameFromText } from "../../../dns/protocol/names.ts";
import type { TsigKey } from "../../../dns/protocol/tsig.ts";
import { serialNewer } from "../../../dns/zone/serial.ts";
import { createKeyring } from "../../../reconciler/reload/keyring.ts";
import { createNameServers } from "../../../runtime/threads/transfer/name-servers.ts";
import { currentRoot } from "../../../serving/table/publish.ts";
import { servedZone, zoneNode } from "../../../serving/table/zone-records.ts";
import type { Remote } from "../../../steering/resource/types.ts";
import type { Asker, Found } from "./ask.ts";
import type { Shared } from "./context.ts";

export interface Behind {
  /** The id of a remote, or the name in an NS record. */
  readonly name: string;
  /** It has answered, with another serial. */
  readonly isPresent: boolean;
}

export interface Secondaries {
  /** Null while the zone is not served. */
  serialOf(apex: string): number | null;
  rrset(apex: string, name: Uint8Array, type: number): Found | null;
  /** Those that have no version from `serial` on. */
  behind(apex: string, serial: number): Promise<Behind[]>;
  close(): void;
}

export function createSecondaries({ host, zoneOf }: Shared, asker: Asker): Secondaries {
  const { memory, log, configuration } = host;
  // This thread publishes the table, so it cannot change during a read.
  const read = <T>(from: (root: number) => T): T => from(currentRoot(memory.control));
  const headerOf = (apex: string) =>
    read((root) => servedZone(memory.table, root, nameFromText(apex)!));
  const wanted = () => configuration.state.loaded.state;
  const remoteOf = (id: string): Remote | undefined => wanted().remotes.find((r) => r.id === id);
  const { listen } = host.data.node;
  const context = { memory, log, listen, watch: { read }, zoneOf, remoteOf, wanted };
  const nameServers = createNameServers(context, () => {});
  const secrets = createKeyring(() => {});
  const keyOf = ({ key: id }: Remote): TsigKey | null => {
    const [key] = secrets.read(configuration.desired().keys.filter((one) => one.id === id));
    return key === undefined ? null : { ...key, name: nameFromText(key.name)! };
  };
  const serialOf = (apex: string): number | null => headerOf(apex)?.serial ?? null;
  return {
    serialOf,
    rrset(apex, name, type) {
      const zone = headerOf(apex);
      if (zone === null) return null;
      const { rdatas = [], ttl = 0 } = zoneNode(memory.table, zone, name)?.rrsets.get(type) ?? {};
      return { rdatas: rdatas.map((rdata) => rdata.slice()), ttlSecs: ttl };
    },
    async behind(apex, serial) {
      const servers = new Map(await nameServers.list(apex));
      for (const id of zoneOf(apex)?.transfer.notify ?? []) {
        const remote = remoteOf(id);
        if (remote !== undefined) servers.set(id, [remote]);
      }
      // A serial above ours is that of another zone's history, which never takes our versions.
      const isGood = (theirs: number): boolean =>
        !serialNewer(serial, theirs) && !serialNewer(theirs, serialOf(apex) ?? serial);
      const ask = (remote: Remote) => asker.serial(remote, keyOf(remote), nameFromText(apex)!);
      const check = async ([name, remotes]: [string, readonly Remote[]]): Promise<Behind[]> => {
        const serials = (await Promise.all(remotes.map(ask))).filter((s) => typeof s === "number");
        const isPresent = serials.length > 0;
        return isPresent && serials.every(isGood) ? [] : [{ name, isPresent }];
      };
      return (await Promise.all([...servers].map(check))).flat();
    },
    close: nameServers.close,
  };
}
