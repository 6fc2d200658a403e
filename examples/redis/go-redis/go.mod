module visits

go 1.26.0
