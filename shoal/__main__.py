"""`python -m shoal`: the shoal command without its installed script."""

from shoal.cli.main import main

main()
