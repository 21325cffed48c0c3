// SPDX-License-Identifier: Apache-2.0
#include "src/stream/proxy_header.hh"

#include <arpa/inet.h>

#include <algorithm>
#include <cstring>
#include <string_view>

#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

constexpr std::string_view signature("\r\n\r\n\0\r\nQUIT\n", 12);
constexpr uint32_t head_size = 16;
constexpr size_t line_size_max = 107;

// Converts ::ffff:192.0.2.1 to IPv4. A balancer with one socket for both families reports its IPv4
// clients like that. Access lists would not match them, and limits would count them as one network.
void unmap(Address& client) noexcept {
  constexpr uint8_t mapped[12] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  if (client.family != 6 || std::memcmp(client.octets, mapped, sizeof mapped) != 0) return;
  client.family = 4;
  std::memcpy(client.octets, &client.octets[sizeof mapped], 4);
  std::memset(&client.octets[4], 0, sizeof mapped);
}

// Reads a version 2 (binary) header.
uint32_t read_binary(std::span<const uint8_t> octets, Address& client) noexcept {
  if (octets.size() < head_size) return 0;
  const uint32_t size = head_size + read_u16(&octets[14]);
  if (octets.size() < size) return 0;

  // 0x20 is version 2 with the command LOCAL, which names no client. 0x21 is the command PROXY.
  if (octets[12] == 0x20) return size;
  const uint32_t family = octets[13] >> 4;
  if (octets[12] != 0x21 || family > 3 || (octets[13] & 15) > 2) return 0;
  if (family != 1 && family != 2) return size;

  const uint32_t width = family == 1 ? 4 : 16;
  if (size < head_size + 2 * width + 4) return 0;

  client = {};
  client.family = family == 1 ? 4 : 6;
  client.port = static_cast<uint16_t>(read_u16(&octets[head_size + 2 * width]));
  std::memcpy(client.octets, &octets[head_size], width);
  unmap(client);
  return size;
}

// Removes the first word and the space after it from `line`, and returns the word.
std::string_view take_word(std::string_view& line) noexcept {
  const std::string_view word(line.data(), std::min(line.find(' '), line.size()));
  line.remove_prefix(std::min(word.size() + 1, line.size()));
  return word;
}

bool read_address(std::string_view word, Address& address) noexcept {
  char text[INET6_ADDRSTRLEN] = {};
  if (word.size() >= sizeof text || word.find('\0') != word.npos) return false;
  std::copy(word.begin(), word.end(), text);
  return inet_pton(address.family == 4 ? AF_INET : AF_INET6, text, address.octets) == 1;
}

bool read_port(std::string_view word, Address& address) noexcept {
  if (word.empty() || word.size() > 5 || (word[0] == '0' && word.size() > 1)) return false;

  uint32_t port = 0;
  for (const char digit : word) {
    if (digit < '0' || digit > '9') return false;
    port = 10 * port + static_cast<uint32_t>(digit - '0');
  }
  address.port = static_cast<uint16_t>(port);
  return port <= 65'535;
}

// Reads a version 1 header, such as `PROXY TCP4 192.0.2.1 192.0.2.2 40000 53` with CR LF.
uint32_t read_line(std::string_view text, Address& client) noexcept {
  const size_t end = text.find('\n');
  if (end >= line_size_max || text[end - 1] != '\r') return 0;

  const auto size = static_cast<uint32_t>(end + 1);
  std::string_view line(text.data(), end - 1);
  take_word(line);
  const std::string_view kind = take_word(line);
  if (kind == "UNKNOWN") return size;
  if (kind != "TCP4" && kind != "TCP6") return 0;

  Address source;
  source.family = kind == "TCP4" ? 4 : 6;
  Address target = source;
  if (!read_address(take_word(line), source) || !read_address(take_word(line), target)) return 0;
  if (!read_port(take_word(line), source) || !read_port(line, target)) return 0;

  client = source;
  unmap(client);
  return size;
}

bool starts_with(std::string_view text, std::string_view start) noexcept {
  return text.size() >= start.size() && std::memcmp(text.data(), start.data(), start.size()) == 0;
}

}  // namespace

uint32_t read_proxy_header(std::span<const uint8_t> octets, Address& client) noexcept {
  const std::string_view text(reinterpret_cast<const char*>(octets.data()), octets.size());
  if (starts_with(text, signature)) return read_binary(octets, client);
  return starts_with(text, "PROXY ") ? read_line(text, client) : 0;
}

bool is_in_networks(std::span<const AllowRow> networks, const Address& address) noexcept {
  return std::any_of(networks.begin(), networks.end(), [&address](const AllowRow& network) {
    const uint32_t whole_octets = network.bits / 8u;
    const uint32_t extra_bits = network.bits % 8u;
    return network.family == address.family &&
           std::memcmp(network.address, address.octets, whole_octets) == 0 &&
           (extra_bits == 0 ||
            (network.address[whole_octets] ^ address.octets[whole_octets]) >> (8 - extra_bits) ==
                0);
  });
}

}  // namespace azimuth
