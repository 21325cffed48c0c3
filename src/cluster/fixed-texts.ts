// SPDX-License-Identifier: Apache-2.0
/**
 * Texts that are part of the protocol. Released servers send them without a code, and recognise them by
 * their words, so they must not be reworded.
 */

