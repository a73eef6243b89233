"""Decides from a caller's certificate which gRPC calls it may make.

NodeService accepts only nodes, and each must call under the name in its certificate. ChaosService,
InspectionService and LogService accept only client certificates. Before this check, gRPC itself rejects
callers without a certificate from the right CA.
"""

from collections.abc import AsyncIterator, Awaitable, Callable
from functools import lru_cache
from typing import Any

import grpc

from ...errors import Forbidden
from ...interfaces import Telemetry
from .credentials import ReloadingTlsCredentials
lazy from .x509 import CertificateSubject, certificate_info

NODES, BENCH = ("manager", "worker"), ("client",)
ADMITTED = {
    "node.rpc.v1.NodeService": NODES,
    "node.rpc.v1.ChaosService": BENCH,
    "node.rpc.v1.InspectionService": BENCH,
    "node.rpc.v1.LogService": BENCH,
}
CALLERS_MAX = 256
"""Number of certificates whose subjects are cached."""


def authorize_grpc_caller(service: str, caller: CertificateSubject | None, sender: str | None) -> None:
    """Raise Forbidden unless the holder of a certificate, ``caller``, may use this gRPC service.

    If the request names its ``sender``, that name must match the certificate.
    """
    admitted = ADMITTED.get(service, ())
    if caller is None or caller.part not in admitted:
        holder = _describe_certificate_holder(caller)
        raise Forbidden(f"{service} answers a {' or '.join(admitted)}, and the certificate is for {holder}")
    if sender is not None and sender != caller.name:
        raise Forbidden(
            f'the call says that it comes from "{sender}", and its certificate is for "{caller.name}"'
        )


def authorize_engine_api_client(certificate: bytes) -> None:
    """Raise Forbidden unless a caller with this certificate (PEM) may use the Engine API."""
    caller = _certificate_subject(certificate)
    if caller is None or caller.part not in BENCH:
        raise Forbidden(
            "the Engine API answers a client, and the certificate is for "
            f"{_describe_certificate_holder(caller)}: "
            '"shoal certs client" makes one'
        )


def _describe_certificate_holder(caller: CertificateSubject | None) -> str:
    return "nobody in a swarm" if caller is None else f"the {caller.part} {caller.name}"


@lru_cache(CALLERS_MAX)
def _certificate_subject(certificate: bytes) -> CertificateSubject | None:
    return certificate_info(certificate).subject


class AuthorizationInterceptor(grpc.aio.ServerInterceptor):
    """A gRPC interceptor that refuses calls which the caller's certificate does not allow."""

    def __init__(self, credentials: ReloadingTlsCredentials, telemetry: Telemetry) -> None:
        self.credentials = credentials
        self._telemetry = telemetry

    async def intercept_service(self, continuation: Callable[[Any], Awaitable[Any]], details: Any) -> Any:
        """Wrap a gRPC method's handler so that it runs only if the caller's certificate permits the call."""
        handler = await continuation(details)
        if handler is None:
            return None
        service = details.method.split("/")[1]

        async def answer(request: Any, context: Any) -> Any:
            await self._authorize_call(service, request, context)
            return await handler.unary_unary(request, context)

        async def stream(request: Any, context: Any) -> AsyncIterator[Any]:
            await self._authorize_call(service, request, context)
            async for response in handler.unary_stream(request, context):
                yield response

        coding = handler.request_deserializer, handler.response_serializer
        if handler.response_streaming:
            return grpc.unary_stream_rpc_method_handler(stream, *coding)
        return grpc.unary_unary_rpc_method_handler(answer, *coding)

    async def _authorize_call(self, service: str, request: Any, context: Any) -> None:
        [certificate] = context.auth_context()["x509_pem_cert"]
        try:
            authorize_grpc_caller(
                service, _certificate_subject(certificate), getattr(request, "sender", None)
            )
        except Forbidden as error:
            self._telemetry.emit("call.refused", caller=context.peer(), reason=str(error))
            await context.abort(grpc.StatusCode.PERMISSION_DENIED, str(error))
