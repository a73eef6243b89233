"""A driver that keeps its set in memory."""

from shoal.databases.session import Session


class ToySession(Session):
    def connect(self):
        self._values = []

    def has_store(self, store):
        return True

    def create_store(self, store):
        pass

    def read(self, store, key, *, may_lag):
        return tuple(map(self.parse_number, self._values))

    def write(self, store, key, request):
        self._values.append(str(request.argument))

    def leads_store(self, store):
        return True
