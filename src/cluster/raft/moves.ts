// SPDX-License-Identifier: Apache-2.0
/**
 * Addresses of voters that the cluster has not agreed on yet.
 *
 * Agreement needs a majority, and that may need the voter that has moved. So `azimuth move` leaves the new address in
 * a file, the voter names it in each greeting, and the others call it there. Once that works, the voter proposes it.
 */
import { reasonOf } from "../../base/common/reason.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { type NamedAddress, peerAddress } from "../../state/config/listen.ts";
import { logProblem, parseRows, stateFile } from "../../state/files/state-file.ts";
import type { SavedCluster, ServerChange } from "../../state/revision/changes.ts";

const FILE_NAME = "moves.json";

const file = stateFile(FILE_NAME, {
  sizeMax: 1024 * 1024,
  parse: (document) =>
    parseRows(document, "moves", ({ name, address }) =>
      typeof name === "string" && typeof address === "string" ? { name, address } : null,
    ),
});

/** For the next start of the server. `address` null ends the move. */
export function saveMove(stateFolder: string, name: string, address: string | null): void {
  const moves = (file.peek(stateFolder) ?? []).filter((move) => move.name !== name);
  if (address !== null) moves.push({ name, address });

  if (moves.length === 0) file.remove(stateFolder);
  else file.write(stateFolder, { moves });
}

export function isMoving(stateFolder: string, name: string): boolean {
  return file.peek(stateFolder)?.some((move) => move.name === name) ?? false;
}

interface MovesOptions {
  readonly name: string;
  readonly stateFolder: string;
  readonly state: Pick<SavedCluster, "servers">;
  readonly log: Log;
}

interface Proposing {
  /** Resolves when this server has all that the cluster has agreed on. */
  confirm(): Promise<void>;
  changeServer(change: ServerChange): Promise<void>;
}

interface Move {
  readonly address: string;
  /** The time of the change that it overrides. Any other change ends the move. */
  readonly overridesMs: number | undefined;
  readonly isSaved: boolean;
}

export class Moves {
  readonly #options: MovesOptions;
  readonly #moves = new Map<string, Move>();
  #isProposing = false;

  constructor(options: MovesOptions) {
    this.#options = options;
    const saved = file.read(options.stateFolder);
    logProblem(options.log, FILE_NAME, saved);
    for (const { name, address } of saved.value ?? []) this.add(name, address, true);
  }

  add(name: string, address: string, isSaved = this.#moves.get(name)?.isSaved ?? false): void {
    if (peerAddress(address) === null) return;
    this.#moves.set(name, { address, overridesMs: this.#findChange(name)?.atMs, isSaved });
  }

  ownAddress(): string | undefined {
    return this.#moves.get(this.#options.name)?.address;
  }

  redirect(servers: readonly NamedAddress[]): readonly NamedAddress[] {
    return servers.map((server) => {
      const move = this.#moves.get(server.name);
      return move ? { name: server.name, address: peerAddress(move.address)! } : server;
    });
  }

  /** Whatever fails is tried again at the next poll. */
  poll(proposing: Proposing): void {
    if (this.#isProposing || this.#moves.size === 0) return;

    this.#isProposing = true;
    this.#settle(proposing)
      .catch((error) =>
        this.#options.log.debug(
          { reason: reasonOf(error) },
          "the new address of a server could not be recorded yet",
        ),
      )
      .finally(() => void (this.#isProposing = false));
  }

  async #settle({ confirm, changeServer }: Proposing): Promise<void> {
    await confirm();

    for (const [name, { address, overridesMs, isSaved }] of this.#moves) {
      const change = this.#findChange(name);
      const isOpen = change?.address !== address && !change?.removed;
      if (isOpen && name === this.#options.name)
        await changeServer({
          name,
          address,
          removed: false,
          author: "azimuth move",
          atMs: Date.now(),
        });
      else if (isOpen && change?.atMs === overridesMs) continue;

      // The command may have saved another address meanwhile.
      const { stateFolder } = this.#options;
      const saved = isSaved
        ? file.peek(stateFolder)?.find((move) => move.name === name)
        : undefined;
      if (saved && (saved.address === address || name !== this.#options.name))
        saveMove(stateFolder, name, null);
      this.#moves.delete(name);
    }
  }

  #findChange(name: string): ServerChange | undefined {
    return this.#options.state.servers.find((change) => change.name === name);
  }
}
