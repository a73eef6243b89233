"""A database that Shoal knows nothing else about."""

from shoal.databases.record import Account, Database, Role, Shell, UserAndPassword


async def _handshake(probe):
    return Role() if await probe.exchange(b"toy?") == b"toy!" else None


RECORD = Database(
    name="toydb",
    driver="toydb:ToySession",
    library="toy_library",
    models=("set",),
    consistencies=("strong", "weak"),
    shells={"toysh": Shell("say {mark}", notice=r"^toy: hello\n")},
    port=7777,
    images=("toy",),
    programs=("toyd",),
    launchers=("start-toy",),
    client_programs=("toysh",),
    handshake=_handshake,
    data_files=r"(.*)/toy\.log",
    accounts=(Account("TOY_SECRET", default_user="kid"),),
    logins_in_file=lambda text: [UserAndPassword("parent", text)],
    configuration_variables=("TOY_CONFIGURATION",),
    derived_consistency="weak",
    remedies=lambda settings, _: [f"Turn sync on, which is {settings['sync']}."],
)
