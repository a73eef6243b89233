"""Changes the kernel's packet filter through libnftables: each call is one transaction."""

import ctypes

_OUTPUT_JSON = 1 << 4


class NftCommandRunner:
    """Runs nft(8) commands in the current network namespace, using libnftables.

    The constructor raises OSError if libnftables is not installed.
    """

    def __init__(self) -> None:
        library = self._library = ctypes.CDLL("libnftables.so.1")
        library.nft_ctx_new.restype = ctypes.c_void_p
        library.nft_ctx_get_error_buffer.restype = ctypes.c_char_p
        library.nft_ctx_get_output_buffer.restype = ctypes.c_char_p

    def run_commands(self, commands: str, *, as_json: bool = False, keeps_socket: bool = False) -> str:
        """Run the commands atomically, and return their output. Raises OSError with nft's error message.

        With ``keeps_socket``, a table with the flag "owner" lasts as long as this process.
        """
        library = self._library
        context = ctypes.c_void_p(library.nft_ctx_new(0))  # it is bound to the current network namespace
        try:
            library.nft_ctx_buffer_error(context)
            library.nft_ctx_buffer_output(context)
            if as_json:
                library.nft_ctx_output_set_flags(context, _OUTPUT_JSON)
            if library.nft_run_cmd_from_buffer(context, commands.encode()):
                raise OSError(library.nft_ctx_get_error_buffer(context).decode().strip())
            return str(library.nft_ctx_get_output_buffer(context).decode())
        finally:
            if not keeps_socket:
                library.nft_ctx_free(context)
