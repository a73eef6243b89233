module ids

go 1.22
