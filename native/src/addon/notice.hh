// SPDX-License-Identifier: Apache-2.0
//
// Sends a notification to systemd, as sd_notify(3) does. That takes a Unix datagram socket, which
// Node.js lacks.
#pragma once
#include <span>
#include <string_view>

namespace azimuth {

// Sends `text` to the socket at `path`, where a leading @ means an abstract name. Never blocks. The
// receiver gets copies of `descriptors`, of which Linux allows 253. Returns 0 or an errno.
int send_notice(std::string_view path, std::string_view text, std::span<const int> descriptors);

// Creates an empty file in memory (memfd). Returns its descriptor, or a negative errno.
int create_memory_file() noexcept;

}  // namespace azimuth
